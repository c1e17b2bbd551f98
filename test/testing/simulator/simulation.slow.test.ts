/** Simulates whole clusters with production replicators and layout controllers. simulation.heavy.test.ts has more seeds. */

import { describe, expect, it } from 'vitest';
import { buildSimulator } from '../../mutants/mutated.js';
import { clientHash } from './moves/client-hashes.js';
import type { SimulateOptions } from './simulate.js';

// A bundle runs much faster than the same modules in the test runner.
const { describeFailure, runSimulation, simulate } = await buildSimulator();

const TIMEOUT_MS = 400_000;
async function failureIn(options: SimulateOptions): Promise<string> {
  const { failure } = await simulate(options);
  return failure === undefined ? 'none' : describeFailure(failure);
}

describe('simulated clusters', () => {
  it('a trace lists the stored copies with their times, and does not change the simulation', async () => {
    const lines: string[] = [];
    expect(await simulate({ seeds: 1, onTrace: (line) => lines.push(line) })).toEqual(await simulate({ seeds: 1 }));
    expect(lines).toContainEqual(expect.stringMatching(/^\d+ \S+ stores \d+:\d+/));
  });

  it.each([
    ['clusters with all kinds of faults', { seeds: 15, steps: 25 }],
    ['clusters that are restored from backups', { scenario: 'restore', seeds: 15, steps: 40 }],
    [
      'restored clusters whose replicator acknowledges late',
      { scenario: 'restore', seeds: 10, steps: 40, maxReplicaLagMs: 3_000 },
    ],
    ['moves', { scenario: 'move', seeds: 15, steps: 40 }],
    ['cut-overs', { scenario: 'cutover', seeds: 3, steps: 10 }],
    ['three clusters', { clusters: 3, seeds: 5, steps: 30 }],
    [
      'clusters whose hosts perform one layout operation at a time (C22, operation plans)',
      { hosts: 'plan', seeds: 8, steps: 30 },
    ],
    ['clusters without faults', { faults: [], seeds: 8, steps: 30 }],
  ] as const)('%s break no invariant in random simulations', { timeout: TIMEOUT_MS }, async (_what, options) => {
    expect(await failureIn(options)).toBe('none');
  });
});

it('a restored source loses nothing when the remote and its cursors then go back to an earlier time', async () => {
  const events = [
    ['backUp', 0, 0, 0],
    ['single', 0, 0, 0],
    ['single', 0, 0, 0],
    ['backUp', 1, 0, 394],
    ['restore', 0, 95, 0],
    ['single', 0, 0, 0],
    ['rest', 0, 0, 0],
    ['restore', 1, 0, 0],
  ] as const;
  const { counts } = await runSimulation({
    ...{ seed: 714670510, segments: [1, 1], buckets: [1, 1], hosts: [], classic: -1, processes: 1, restores: true },
    ...{ failStop: true, tellsTogether: false, tellsWatermarks: true, begunMs: 0, delayMs: 3, ttlMs: 0 },
    remotes: 'readBack',
    directions: 'first',
    happenings: events.map(([type, at, pick, afterMs]) => ({ type, at, pick, afterMs })),
  });
  expect(counts.get('noticed source')).toBe(2);
});

it.each([
  ['has forgotten the checkpoint of an idle segment', 827],
  ['gives the ids of its lost segments to new ones', 957],
])('nothing is lost or doubled if a restored remote %s', async (_, seed) => {
  const { failure, counts } = await simulate({ seeds: [seed], steps: 60, scenario: 'restore', remotes: 'readBack' });
  expect([failure, counts.has('noticed remote')]).toEqual([undefined, true]);
});

it.each([
  ['an entry that the source deletes while it is sent again is reported as lost', 1332, 'restore of b'],
  [
    'the children of a segment that a restored source has sealed again wait for its new entries',
    1780,
    'noticed source',
  ],
  ['a restored source is noticed although the replicator has only skipped deleted entries', 2829, 'noticed source'],
])('%s', async (_, seed, witness) => {
  const { failure, counts } = await simulate({ seeds: [seed], steps: 60, scenario: 'restore', remotes: 'readBack' });
  expect([failure, counts.has(witness)]).toEqual([undefined, true]);
});

it('a replaced process reports no loss for a segment that its successor has drained', async () => {
  const types = ['single', 'takeover', 'split', 'single', ...Array<'prune'>(10).fill('prune')] as const;
  let pruned = 0;
  for (let seed = 1; seed <= 40; seed++) {
    const { counts } = await runSimulation({
      ...{ seed, segments: [1, 1], buckets: [1, 1], hosts: [], classic: -1, processes: 1 },
      ...{ failStop: true, tellsTogether: false, tellsWatermarks: true, begunMs: 300, delayMs: 12, ttlMs: 0 },
      remotes: 'window',
      directions: 'first',
      happenings: [...types, ...types, ...types].map((type, pick) => ({ type, pick, at: 0, afterMs: 30 })),
    });
    pruned += counts.get('prune') ?? 0;
  }
  expect(pruned).toBeGreaterThan(100);
});

describe('simulated moves', () => {
  it('a loss report covers the entries that a process had read, and not sent before it died', async () => {
    const events = [
      ['wideBatch', 0, 0],
      ['single', 10, 0],
      ['evict', 0, 75],
      ['cut', 5, 0],
      ['chunk', 6, 0],
      ['startTwo', 0, 0],
    ] as const;
    const { counts } = await runSimulation({
      ...{ seed: -1210086514, segments: [2, 2], buckets: [1, 1], hosts: [], classic: -1, processes: 1 },
      ...{ failStop: true, tellsTogether: false, tellsWatermarks: true, begunMs: 300, delayMs: 12, ttlMs: 0 },
      remotes: 'window',
      directions: 'first',
      move: { from: 'classic', to: 'classic', hash: 'go', cutsOver: false },
      happenings: events.map(([type, afterMs, pick]) => ({ type, afterMs, pick, at: 0 })),
    });
    expect(counts.get('evicted')).toBe(2);
  });

  // The numbers for java and murmur3 come from the classes of Pulsar 4.0.8, those for go from a model of that client.
  it.each([
    ['', 0, 0, undefined],
    ['abcde', 92599395, 1755028214, 92599395],
    ['customer-42', 375372493, 220234549, 2522856141],
    ['Müller', 293012732, 1461628130, 1082970259],
    ['😀', 1772899, 1051995898, 7307479],
  ])('the simulator hashes the key "%s" as the clients do', (text, ...expected) => {
    expect((['java', 'murmur3', 'go'] as const).map((hash) => clientHash(hash, { text }))).toEqual(expected);
  });
});

describe('simulate', () => {
  it('simulate returns the same result for the same seeds', async () => {
    const once = await simulate({ seeds: [7, 8] });
    expect(await simulate({ seeds: 2, firstSeed: 7 })).toEqual(once);
    expect(once.schedules).toBe(2);
  });

  it.each([
    [{ clusters: 1 }, /clusters is 1: must be an integer of 2..6/],
    [{ seeds: 0 }, /seeds is 0: must be a safe integer of 1/],
    [{ seeds: [1, 0.5] }, /a seed is 0.5: must be/],
    [{ steps: -1 }, /steps is -1/],
    [{ scenario: 'copy' as 'move' }, /scenario is "copy": replication, move, cutover or restore/],
    [{ faults: ['fire' as 'crash'] }, /"fire" is no fault: they are crash, cut/],
  ])('simulate refuses the invalid options %j', async (options, rule) => {
    await expect(simulate(options)).rejects.toThrow(rule);
  });
});

it('after a restart, a chunk may wait for its turn while the replicator gives its message up', async () => {
  const events = [
    ['chunk', 4, 18, 0],
    ['wideBatch', 2, 0, 237],
    ['chunk', 4, 0, 0],
    ['cold', 2, 0, 0],
    ['rebuild', 3, 0, 0],
  ] as const;
  const lines: string[] = [];
  await runSimulation(
    {
      ...{ seed: -29, segments: [3, 2], buckets: [1, 1], classic: -1, processes: 1 },
      ...{ failStop: true, tellsTogether: false, tellsWatermarks: true, begunMs: 300, delayMs: 40, ttlMs: 0 },
      hosts: ['atomic', 'plan'],
      remotes: 'window',
      directions: 'all',
      happenings: events.map(([type, at, pick, afterMs]) => ({ type, at, pick, afterMs })),
    },
    { onTrace: (line) => lines.push(line) },
  );
  expect(lines).toContainEqual(expect.stringContaining('chunksGivenUp'));
});

it('a replicator may acknowledge the end of a dropped backlog, also if that entry was not for the remote', async () => {
  const events = [
    ['chunk', 5, 0, 4],
    ['orderedBatch', 3, 0, 6],
    ['zeroBatch', 1, 0, 0],
    ['askRebucket', 2, 0, 28],
    ['elect', 3, 0, 2],
    ['outage', 0, 92, 1],
  ] as const;
  const { counts } = await runSimulation({
    ...{ seed: 10, segments: [1, 1], buckets: [1, 1], classic: -1, processes: 1 },
    ...{ failStop: true, tellsTogether: true, tellsWatermarks: true, begunMs: 0, delayMs: 3, ttlMs: 0 },
    hosts: ['atomic', 'atomic'],
    remotes: 'window',
    directions: 'all',
    happenings: events.map(([type, at, pick, afterMs]) => ({ type, at, pick, afterMs })),
  });
  expect(counts.get('evicted')).toBeUndefined();
  expect(counts.get('ledgerDeleted')).toBeGreaterThan(0);
});

it('a replicator that refills a rebuilt remote may begin a chunked message again that it had given up', async () => {
  const { counts } = await runSimulation({
    seed: 2147483613,
    segments: [3, 3],
    buckets: [1, 1],
    hosts: ['atomic', 'atomic'],
    classic: -1,
    remotes: 'window',
    directions: 'first',
    failStop: true,
    tellsTogether: false,
    tellsWatermarks: true,
    processes: 1,
    begunMs: 0,
    delayMs: 3,
    ttlMs: 0,
    happenings: [
      { type: 'chunk', at: 1, pick: 0, afterMs: 0 },
      { type: 'ordered', at: 4, pick: 0, afterMs: 0 },
      { type: 'batch', at: 2, pick: 5, afterMs: 0 },
      { type: 'sealInFlight', at: 3, pick: 71, afterMs: 0 },
      { type: 'chunk', at: 4, pick: 0, afterMs: 0 },
      { type: 'wideBatch', at: 2, pick: 0, afterMs: 0 },
      { type: 'leave', at: 1, pick: 0, afterMs: 313 },
      { type: 'marker', at: 5, pick: 0, afterMs: 0 },
      { type: 'batch', at: 2, pick: 0, afterMs: 0 },
      { type: 'rebuild', at: 1, pick: 0, afterMs: 0 },
    ],
  });
  expect(counts.get('notice wentBack')).toBe(2);
  // The source has no `deletedUpTo`, and its segments begin with ledger 1. So it may have deleted an earlier ledger.
  expect(counts.get('notice possiblyLostAtSource')).toBeGreaterThan(0);
  expect(counts.get('notice chunksGivenUp')).toBeGreaterThan(1);
});
