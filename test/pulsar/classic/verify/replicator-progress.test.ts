import { expect, it } from 'vitest';
import type { Replication } from '../../../../src/pulsar/classic/ports/index.js';
import { ReplicatorProgress } from '../../../../src/pulsar/classic/verify/replicator-progress.js';

const END = 9;
const places = (ids: readonly number[]) =>
  new Map(ids.map((id, partition) => [partition, { ledgerId: 1n, entryId: BigInt(id) }]));

it.each([
  ['a cursor that moves', [[1], [2], [3]], 0],
  ['a cursor at the end of its partition', [[END], [END], [END]], 0],
  ['a cursor that stops', [[1], [2], [2]], 1_000],
  ['a cursor that goes on again', [[1], [1], [2]], 0],
  [
    'a cursor that rests beside one that moves',
    [
      [1, 1],
      [2, 1],
      [3, 1],
    ],
    2_000,
  ],
])('with %s, read each second as %j, the replicator has stood still for %i ms', (_, readings, stillMs) => {
  const progress = new ReplicatorProgress('b');
  for (const [second, ids] of readings.entries()) {
    const facts: Partial<Replication> = { cursors: new Map([['b', places(ids)]]), ends: places(ids.map(() => END)) };
    progress.add(facts as Replication, second * 1_000);
  }
  expect(progress.stillMs).toBe(stillMs);
});
