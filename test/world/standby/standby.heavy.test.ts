/** Runs the whole program on simulated clusters that replicate classic topics themselves. ../README.md explains the judges. */
import { expect, it } from 'vitest';
import { describeFailure, drawPlan, runWorld } from './search.js';

/** With the next test, they also find each mutant of `standby-mutants.ts`. */
const SEEDS = [2, 5, 8, 20, 23, 25, 31, 53, 67, 68, 100, 161, 7_020, 14_492];

/** The events that these seeds must have, so that the judges have something to judge. */
const EVENTS = [
  ...['application:fails over', 'application:comes back', 'switch:applied', 'switch:refused'],
  ...[
    'isthmus:acknowledges what is processed',
    'isthmus:mirrors a drop',
    'switch:declined',
    'advice:switch',
    'advice:resync',
  ],
  ...['drill', 'secondRegion', 'cutOff', 'editFile', 'resync:done', 'resync:refused'],
  ...['quota:full', 'broker:expired', 'broker:subscriptionExpired', 'dryRun:skipped', 'dryRun:missing'],
  ...['verify:equal', 'verify:different', 'audit:differs', 'audit:differs by positions', 'check:names an old broker'],
  ...['verify:healthy', 'verify:loss without a replicator', 'audit:without a replicator'],
];

/** The seeds were chosen for worlds without these features, which `written.slow.test.ts` has. */
function planOf(seed: number) {
  const { mix, happenings } = drawPlan(seed);
  const others = happenings.filter(
    ({ kind }) => !['deleteOriginal', 'mistypeFile', 'dropAllBacklogs', 'loseWithoutProcesses'].includes(kind),
  );
  const endings = { lastDeletion: undefined, lastDeselection: undefined, lastAct: undefined, auditAct: undefined };
  return {
    seed,
    mix: { ...mix, isReplicated: false, ...endings },
    happenings: others,
  };
}

const events = new Set<string>();

it.each(SEEDS)('no judge objects to the world of seed %i', { timeout: 300_000 }, async (seed) => {
  const plan = planOf(seed);
  const { violations, counts } = await runWorld(plan);
  expect(violations.map((violation) => describeFailure({ plan, violation }))).toEqual([]);
  for (const event of counts.keys()) events.add(event);
});

it('those worlds have had each event', () => {
  expect(EVENTS.filter((event) => !events.has(event))).toEqual([]);
});

it('no judge objects to a one-way world whose replicator stands still for long', { timeout: 300_000 }, async () => {
  const { mix } = drawPlan(25);
  const place = { cluster: 'a', topic: mix.topics[0] ?? '', process: 'p1', choice: 0 };
  const { violations, counts } = await runWorld({
    seed: 25,
    mix: { ...mix, isOneWay: true, follows: true, limits: {}, lastAct: undefined, auditAct: undefined },
    happenings: [
      { ...place, kind: 'stallReplicator', atMs: 30_000, ms: 150_000 },
      { ...place, kind: 'pauseConsumers', atMs: 30_000, ms: 150_000 },
      { ...place, kind: 'traffic', atMs: 31_000, ms: 10_000 },
    ],
  });
  expect(violations).toEqual([]);
  expect([...counts.keys()]).toEqual(expect.arrayContaining(['recovery point:lags', 'recovery point:lacks']));
});

it('a seed gives the same trace again', { timeout: 300_000 }, async () => {
  const traces: string[][] = [[], []];
  for (const lines of traces) await runWorld(drawPlan(25), (line) => lines.push(line));
  expect(traces[1]).toEqual(traces[0]);
  expect(traces[0]?.some((line) => / p\d acknowledges .* for billing /.test(line))).toBe(true);
});
