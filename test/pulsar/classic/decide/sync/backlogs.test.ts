import { describe, expect, it } from 'vitest';
import { hasReached, type SourcePosition } from '../../../../../src/modules/entry/index.js';
import {
  compareBacklogs,
  isWorthSearching,
  startBeforeOthers,
  startOfMirror,
  unreplicatedBefore,
} from '../../../../../src/pulsar/classic/decide/sync/index.js';
import { type Log, resultOf, sideOf, threeLogs } from './twin-logs.js';

const countAfter = (log: Log, start: SourcePosition | undefined) =>
  log.entries.filter(({ position }) => !hasReached(start, position)).length;

describe('the comparison of two backlogs', () => {
  it.each([
    { sent: 10, onEast: 0, onWest: 0, result: { open: 50, missing: 0, skipped: 0 } },
    { sent: 10, onEast: 4, onWest: 0, result: { open: 50, missing: 0, skipped: 0 } },
    { sent: 7, onEast: 4, onWest: 4, result: { open: 15, missing: 15, skipped: 0 } },
    { sent: 10, onEast: 1, onWest: 4, result: { open: 30, missing: 0, skipped: 15 } },
    { sent: 7, onEast: 0, onWest: 7, result: { open: 0, missing: 15, skipped: 35 } },
  ])(
    'finds $result if $sent of 10 batches are sent, $onEast are acknowledged on the source, and $onWest on the destination',
    async ({ sent, onEast, onWest, result }) => {
      const [east, west] = threeLogs(2);
      east.publish(10, 10, 0, { messages: 5 });
      east.send(west, sent);
      east.consume(east.open.slice(0, onEast));
      west.consume(west.open.slice(0, onWest));
      expect(await resultOf(compareBacklogs(await sideOf(east), await sideOf(west)), east, west)).toEqual(result);
    },
  );

  it('does not let a duplicate stand in for a missing message', async () => {
    const [east, west] = threeLogs(2);
    east.publish(4);
    east.send(west, 2, 'twice');
    east.send(west, 2);
    const difference = await resultOf(compareBacklogs(await sideOf(east), await sideOf(west)), east, west);
    expect(difference).toEqual({ open: 4, missing: 2, skipped: 0 });
  });
});

describe('a new mirror', () => {
  const start = async (east: Log, west: Log, lagging = new Map<string, SourcePosition | undefined>()) =>
    resultOf(startOfMirror(await sideOf(east), await sideOf(west), lagging), east, west);

  it.each([0, 1, 30, 250])('begins shortly before a backlog of %i messages', async (open) => {
    const [east, west] = threeLogs(2);
    east.publish(2_000);
    east.send(west);
    east.consume(east.open.slice(0, 2_000 - open));
    expect(isWorthSearching(await sideOf(east), await sideOf(west))).toBe(true);
    const kept = countAfter(west, await start(east, west));
    expect(kept).toBeGreaterThanOrEqual(open);
    expect(kept).toBeLessThanOrEqual(2 * open + 1);
  });

  it('begins before the messages that the source has not got yet', async () => {
    const [east, west] = threeLogs(2);
    west.publish(300);
    const arrived = west.send(east, 200).at(-1)?.position;
    east.consume(east.open);
    expect(countAfter(west, await start(east, west, new Map([['west', arrived]])))).toBe(100);
  });

  it('begins before the open messages of each origin', async () => {
    const [east, west, north] = threeLogs();
    for (const from of [north, east]) {
      from.publish(400);
      for (const to of [east, west]) from.send(to);
    }
    east.consume(east.open.filter((_, index) => index !== 300 && index !== 790));
    expect(countAfter(west, await start(east, west))).toBeGreaterThanOrEqual(500);
  });

  it('begins at the first entry if a transaction hides the backlog of the source', async () => {
    const [east, west] = threeLogs(2);
    east.publish(300);
    east.send(west);
    east.consume(east.open.slice(0, 290));
    east.openTransaction = east.open[0];
    expect(await start(east, west)).toBeUndefined();
  });

  /** West has one message of its own after five copies. */
  async function historyWith(copies: number) {
    const [east, west] = threeLogs(2);
    east.publish(5);
    east.send(west);
    west.publish(1);
    const ownAtMs = west.entries.at(-1)?.id ?? expect.unreachable();
    east.publish(copies);
    east.send(west);
    const side = await sideOf(west);
    return { west, side, ownAtMs, end: side.ledgers[0] ?? expect.unreachable() };
  }

  it('begins before the own message in a short history', async () => {
    const { west, side, end } = await historyWith(500);
    expect(countAfter(west, await resultOf(startBeforeOthers(side, end, 'east'), west))).toBe(501);
  });

  it.each([
    { replicator: 'missing', laterMs: Number.POSITIVE_INFINITY, kept: 2_001, mostReads: 2_006 },
    { replicator: 'younger', laterMs: 1, kept: 2_001, mostReads: 110 },
    { replicator: 'older', laterMs: -1, kept: 0, mostReads: 110 },
  ])('keeps $kept entries of a long history if the replicator of an own message is $replicator', async (given) => {
    const { west, side, ownAtMs, end } = await historyWith(2_000);
    const sinceMs = new Map([['west', ownAtMs + given.laterMs]]);
    const { start, entries } = await resultOf(unreplicatedBefore(side, end, sinceMs), west);
    expect([countAfter(west, start), entries]).toEqual([given.kept, Math.min(1, given.kept)]);
    expect(west.reads).toBeLessThanOrEqual(given.mostReads);
  });
});
