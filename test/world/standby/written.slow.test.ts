/** Worlds whose plans are written down, so that no change of the dice takes their events away. */
import { expect, it, vi } from 'vitest';
import { PLAIN, TOPIC } from './plain.js';
import type { Mix } from './plan.js';
import { runWorld } from './run.js';

vi.setConfig({ testTimeout: 120_000 });

type Step = readonly [atSeconds: number, kind: string, seconds?: number, cluster?: string, choice?: number];

/** Returns the events of a world to which no judge has objected. */
async function eventsOf(mix: Partial<Mix>, ...steps: readonly Step[]): Promise<readonly string[]> {
  const happenings = steps.map(([at, kind, seconds = 0, cluster = 'a', choice = 1]) => {
    return { kind, cluster, atMs: at * 1_000, ms: seconds * 1_000, topic: TOPIC, process: 'p1', choice };
  });
  const { violations, counts } = await runWorld({ seed: 25, mix: { ...PLAIN, ...mix }, happenings });
  expect(violations).toEqual([]);
  return [...counts.keys()];
}

it('the remedy for a job of the standby ends its problem', async () => {
  expect(await eventsOf({ isByPattern: true })).toContain('advice:local job');
});

it.each([
  [false, 'local job:its copy is dropped'],
  [true, 'local job:the audit shows its dropped copy'],
  ['positions', 'local job:the audit shows its dropped copy'],
] as const)(
  'a standby with deduplication drops the copies of a rebuilt source: with the audit %s, %s',
  async (audit, event) => {
    const events = await eventsOf(
      { isByPattern: true, deduplication: true, audit },
      [1, 'traffic', 80],
      [90, 'rebuild', 10],
    );
    expect(events).toEqual(expect.arrayContaining([event, 'advice:local job']));
  },
);

it.each([{ active: 'a' }, { active: undefined, isByPattern: true }, { active: undefined }])(
  'with %j, a second region takes nothing from an application that has never run',
  async (file) => {
    const events = await eventsOf({ ...file, isPrepared: true }, [0, 'stopApplication', 60], [0, 'secondRegion', 90]);
    expect(events).not.toContain('limit:wrong file');
  },
);

it('a switch with swapped clusters takes nothing from the named active cluster after a drill, although no role is stored', async () => {
  const events = await eventsOf(
    { isPrepared: true },
    [0, 'stopApplication', 90],
    [1, 'traffic', 10],
    [15, 'consumeSome', 4, 'b'],
    [25, 'unload'],
    [40, 'wrongArgument', 0, 'b'],
  );
  expect(events).toContain('wrongArgument');
});

it.each([
  ['skipWhileConsuming', 'look'],
  ['look', 'skipWhileConsuming'],
  ['consumeSome', 'skipWhileConsuming'],
])(
  'after %s and %s on a standby, a switch with swapped clusters takes nothing from an application that has lost its subscription',
  async (first, second) => {
    const events = await eventsOf(
      { isPrepared: true, active: undefined },
      [0, 'stopApplication', 120],
      [1, 'traffic', 10],
      [15, first, 4, 'b'],
      [25, second, 4, 'b'],
      [35, 'deleteOriginal', 80, 'a', 2],
      [50, 'wrongArgument', 0, 'b'],
    );
    expect(events).toContain('wrongArgument');
  },
);

it('a mirror follows a skip until the application that has moved there acknowledges', async () => {
  const events = await eventsOf(
    {},
    [20, 'pauseConsumers', 60],
    [21, 'traffic', 8],
    [30, 'moveWithoutCommand'],
    [31, 'stopApplication', 30],
    [35, 'skipWhileConsuming'],
  );
  expect(events).toContain('limit:new on a mirror');
});

it.each([
  ['a switch', [5, 'switch', 0, 'a', 2]],
  ['a failover', [5, 'loseCluster', 60]],
] as const)('the mirror of a cluster that has left the topic goes on after %s between two others', async (_, step) => {
  // In this order, the application moves to c.
  const mix = { clusters: ['a', 'c', 'b'], isPrepared: true, hasOldRole: true, isOnCall: true };
  expect(await eventsOf(mix, [1, 'traffic', 60], step)).toContain('isthmus:acknowledges what is processed');
});

it('a mirror gets the markers between the messages', async () => {
  expect(await eventsOf({ hasMarkers: true }, [25, 'traffic', 20], [75, 'traffic', 1])).toContain(
    'isthmus:acknowledges what is processed',
  );
});

it('a mirror gets its own messages whose copies the active cluster has deleted', async () => {
  const mix = { writesEverywhere: true, retentionMinutes: 0, broker: { ...PLAIN.broker, entriesPerLedger: 3 } };
  expect(await eventsOf(mix, [25, 'traffic', 60], [110, 'traffic', 1])).toContain('broker:trimmed');
});

it.each([
  ['is switched off', 0],
  ['loses its backlog', 2],
])('a mirror keeps its own message if its replicator %s while isthmus is down', async (_, choice) => {
  const mix = { writesEverywhere: true, retentionMinutes: 0 };
  const events = await eventsOf(mix, [20, 'traffic', 10], [100, 'loseWithoutProcesses', 40, 'a', choice]);
  expect([events.includes('broker:trimmed'), events.includes('excused:lost')]).toEqual([true, false]);
});

it('a partition that has lost its original is reported', async () => {
  expect(await eventsOf({ partitions: 2 }, [25, 'deleteOriginal', 130])).toContain('balance:reported');
});

it('a mirror that has lost its original blocks no producer', async () => {
  const backlogQuota = { limitSize: 2_500, limitTime: -1, policy: 'producer_exception' };
  const events = await eventsOf({ limits: { b: { backlogQuota } } }, [25, 'deleteOriginal', 130]);
  expect([events.includes('excused:quota'), events.includes('quota:full')]).toEqual([true, false]);
});

it('the audit may fill a quota of the cluster that isthmus is cut off from, whichever cluster the happening names', async () => {
  const backlogQuota = { limitSize: 800, limitTime: -1, policy: 'producer_exception' };
  const mix = { audit: true, follows: false, limits: { a: { backlogQuota } } };
  expect(await eventsOf(mix, [80, 'cutOff', 100, 'b'], [81, 'traffic', 60])).toContain('quota:full');
});

it('a subscription that returns at the end takes nothing from its mirror', async () => {
  // Without the later traffic, the application would visit the standby before the next round.
  const events = await eventsOf({}, [25, 'deleteOriginal', 50], [100, 'traffic', 1]);
  expect(events).toContain('original:returns without its backlog');
});

it('a subscription that returns at once takes nothing from its mirror', async () => {
  const events = await eventsOf({}, [20, 'stopApplication', 60], [60, 'deleteOriginal', 0.1]);
  expect(events).toContain('original:returns without its backlog');
});

it('a subscription that Pulsar replicates too fails over and returns', async () => {
  const mix = { isReplicated: true, isByPattern: true, comesBackMs: 30_000 };
  expect(await eventsOf(mix, [1, 'traffic', 100], [40, 'loseCluster', 30])).toContain('application:comes back');
});

it('an excluded mirror blocks no producer, although a ledger begins while the new file is applied', async () => {
  const mix = { lastDeselection: 'excluded', broker: { ...PLAIN.broker, entriesPerLedger: 1 } } as const;
  expect(await eventsOf(mix)).toContain('deselection:guarded');
});

it('without `active`, a drill becomes the application if the original is deleted before any consumer has run', async () => {
  const events = await eventsOf(
    { active: undefined, isPrepared: true, writesEverywhere: true },
    [0, 'stopApplication', 60],
    [1, 'traffic', 50],
    [18, 'deleteOriginal', 90],
    [30, 'look', 1],
    [35, 'consumeSome', 8, 'b'],
  );
  expect(events).toContain('limit:wrong file');
});
