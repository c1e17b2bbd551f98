/** The supervisor in the simulator. `npm run simulate -- --supervisor` runs more seeds. */
import { expect, it } from 'vitest';
import { simulateSupervisors } from './supervision/index.js';

it('two supervisors keep all invariants while topics, settings, leases and processes change', {
  timeout: 300_000,
}, async () => {
  const { failure, counts } = await simulateSupervisors({ seeds: [1, 2, 3, 4, 9, 11] });
  expect(failure).toBeUndefined();
  const expected = [
    'event forgotten',
    'event recreated',
    'event leadershipLost',
    'repair',
    'crash',
    'pause',
    'halt',
    'settings',
  ];
  expect(expected.filter((what) => !counts.has(what))).toEqual([]);
});

it('the same seed gives the same simulation of the supervisors', { timeout: 300_000 }, async () => {
  const traces: string[][] = [[], []];
  for (const trace of traces) await simulateSupervisors({ seeds: [2], steps: 20, onTrace: (line) => trace.push(line) });
  expect(traces[0]?.length).toBeGreaterThan(100);
  expect(traces[0]).toEqual(traces[1]);
});

it('a leader goes on after a late write of the leader before has fenced it', async () => {
  const { failure } = await simulateSupervisors({ seeds: [20], steps: 20 });
  expect(failure).toBeUndefined();
});

it('topics sleep and wake under the same faults, and each direction ends with one owner', async () => {
  const { failure, counts } = await simulateSupervisors({ seeds: [1, 2, 3], steps: 60, sleeps: true });
  expect(failure).toBeUndefined();
  expect(['asleep', 'watch reports work', 'watch reports doubt'].filter((what) => !counts.has(what))).toEqual([]);
});
