/** How much a repair has in flight, and what it touches of other partitions. */
import { expect, it } from 'vitest';
import { AuditedGaps } from '../../../../src/pulsar/classic/repair/index.js';
import { at, gapOf, Pair } from '../pair.js';

it.each([
  [1_200, 10, 500],
  [9, 2 ** 20, 4],
])('a repair of %i messages of %i bytes has at most %i in flight', async (count, bytes, most) => {
  const pair = new Pair();
  pair.replicate('first');
  for (let i = 0; i < count; i++) pair.lose(`${i}`.padEnd(bytes));
  pair.replicate('last');
  const flights = { now: 0, most: 0 };
  const { open } = pair.ports;
  pair.answer = () => {
    flights.most = Math.max(flights.most, ++flights.now);
    return { type: 'stored' };
  };
  pair.ports.open = (partition, onResult) =>
    open(partition, (result) =>
      setImmediate(() => {
        flights.now--;
        onResult(result);
      }),
    );
  await pair.repair({ isAudited: false });
  expect([pair.sends, flights]).toEqual([count, { now: 0, most }]);
});

it('the start of a repair marks only the gaps of its partition that had no copies', async () => {
  const pair = new Pair(2);
  const earlier = { after: at(1) };
  await pair.audit([gapOf(1), gapOf(3, 3, { copies: earlier }), gapOf(1, 1, { partition: 1 })]);
  const load = () => AuditedGaps.load(pair.direction, pair.reading);
  const [mine, other] = [await load(), await load()];
  await mine.begin(0, at(7));
  await mine.begin(0, at(8));
  expect((await pair.gaps()).map(({ copies }) => copies)).toEqual([{ after: at(7) }, earlier, undefined]);
  expect([await other.isOutdated(0), await other.isOutdated(1)]).toEqual([true, false]);
});
