/** The follower of a classic topic concludes from the order of copies, which a repair breaks. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { startOfMirror } from '../../../../../src/pulsar/classic/decide/index.js';
import { sideOf } from '../../../../../src/pulsar/classic/sync/cluster-view.js';
import { runReadings } from '../../../../../src/pulsar/classic/sync/reads.js';
import { cases } from '../../../../support/cases.js';
import { follower, type Log, type Stored, SUBSCRIPTION, threeLogs } from './twin-logs.js';

const idsOf = (entries: readonly Stored[]) => entries.map(({ id }) => id).sort();

/** Publishes `lost` messages that never arrive, and then `later` ones that do. Returns the lost ones. */
function gap(from: Log, to: Log, lost: number, later: number): Stored[] {
  from.publish(lost + later);
  const entries = from.send(to, lost, 'lost');
  from.send(to);
  return entries;
}

it.each([
  ['a mirror', false],
  ['a mirror whose follower restarts', true],
] as const)(
  'on %s, exactly the processed repaired copies are acknowledged, also after a long backlog',
  async (_, restarts) => {
    const [east, west] = threeLogs();
    let round = follower(east, west);
    await round();
    const lost = gap(east, west, 10, 2_000);
    east.consume(lost.slice(0, 4));
    await round();
    east.repair(west, lost);
    if (restarts) round = follower(east, west);
    expect(await round()).toMatchObject({ messages: 4, skips: false });
    east.consume(lost.slice(6));
    west.reads = 0;
    expect(await round()).toMatchObject({ messages: 4, skips: false });
    expect(west.reads).toBeLessThan(1_000);
    expect(idsOf(west.open)).toEqual(idsOf(east.open));
  },
);

it('the report that a failover would skip messages ends with their repair', async () => {
  const [east, west] = threeLogs();
  const round = follower(east, west);
  const lost = gap(east, west, 2, 300);
  expect(await round()).toMatchObject({ skips: true });
  east.repair(west, lost.slice(0, 1));
  expect(await round()).toMatchObject({ skips: true });
  east.repair(west, lost.slice(1));
  expect(await round()).toMatchObject({ skips: false });
});

it.each([false, true])(
  'a mirror keeps a message whose repaired copy is unprocessed on the active cluster (transaction: %s)',
  async (isHeld) => {
    const [east, west] = threeLogs();
    gap(west, east, 0, 3);
    east.consume(east.open);
    east.roll();
    east.trim();
    const lost = gap(west, east, 2, 300);
    if (isHeld) east.openTransaction = east.entries.at(-1);
    west.repair(east, lost);
    const round = follower(east, west);
    await round();
    east.openTransaction = undefined;
    await round();
    expect(idsOf(west.open)).toEqual(idsOf(east.open));
    east.consume(east.open.slice(-2));
    expect(await round()).toMatchObject({ messages: 2 });
  },
);

it('a new mirror does not begin after a backlog because a repaired copy follows it', async () => {
  const [east, west] = threeLogs();
  const lost = gap(east, west, 20, 1_000);
  east.consume(east.open.slice(0, -10));
  east.repair(west, lost);
  const side = async (log: Log) => sideOf(log.cluster, SUBSCRIPTION, (await log.partitions()).get(0));
  const search = startOfMirror(await side(east), await side(west), new Map());
  const [start] = await runReadings([east, west], 0, [search], new AbortController());
  expect(start?.entryId).toBeLessThan(990n);
});

it('with repairs in both directions, a mirror never gets an acknowledgement for an unprocessed message', async () => {
  const kind = fc.constantFrom('send', 'repair', 'consume', 'consumeLast', 'delete', 'restart', 'round', 'round');
  const step = fc.tuple(kind, fc.boolean(), fc.constantFrom(1, 7, 150));
  const course = fc.asyncProperty(fc.array(step, { minLength: 8, maxLength: 25 }), async (steps) => {
    const [east, west] = threeLogs();
    let round = follower(east, west);
    for (const [what, isForth, count] of [...steps, ['round', true, 0] as const]) {
      const [from, to] = isForth ? [east, west] : [west, east];
      if (what === 'send') gap(from, to, 0, count);
      if (what === 'repair') from.repair(to, gap(from, to, 3, count));
      if (what === 'consume') east.consume(east.open.slice(0, count));
      if (what === 'consumeLast') east.consume(east.open.slice(-count));
      if (what === 'restart') round = follower(east, west);
      if (what === 'delete') {
        east.roll();
        east.trim();
      }
      if (what !== 'round') continue;
      await round();
      const kept = new Set(idsOf(west.open));
      expect(idsOf(east.open).filter((id) => !kept.has(id))).toEqual([]);
    }
  });
  await fc.assert(course, { numRuns: cases(200) });
});
