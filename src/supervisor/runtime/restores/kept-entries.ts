/** A subscription stays before the entries that are kept for a failover of the remote. These functions count them as replicated. */

import { earliest, hasReached, later, type SourcePosition } from '../../../modules/entry/index.js';
import { type CursorRecord, type KeptRange, keptRangesOf, readFromOf } from '../../core/replication/index.js';
import type { Source } from '../source.js';

/** The kept ranges after the subscription, without those that a restore has removed from the source. */
async function rangesAfter(
  source: Source,
  segmentId: number,
  record: CursorRecord,
  acknowledged: SourcePosition | undefined,
): Promise<readonly KeptRange[]> {
  const ranges = keptRangesOf(record).filter(({ upTo }) => !hasReached(acknowledged, upTo));
  for (let last = ranges.at(-1); last !== undefined; last = ranges.at(-1)) {
    if (last.lastRead !== undefined && (await source.history.holds(segmentId, last.lastRead))) break;
    ranges.pop();
  }
  return ranges;
}

/** The position that the subscription would have if no entry were kept. `acknowledged` is its real position. */
export async function replicatedUpTo(
  source: Source,
  segmentId: number,
  record: CursorRecord | undefined,
  acknowledged: SourcePosition | undefined,
): Promise<SourcePosition | undefined> {
  const ranges = record === undefined ? [] : await rangesAfter(source, segmentId, record, acknowledged);
  // Without a checksum, a restored source can have another entry at that position.
  const last = ranges.findLast(({ lastRead }) => lastRead?.checksum !== undefined);
  return later(acknowledged, last && earliest(last.upTo, last.lastRead?.position));
}

/** The backlog that the subscription would have if no entry were kept. `backlog` is its real backlog. */
export async function unreplicatedEntries(
  source: Source,
  segmentId: number,
  record: CursorRecord | undefined,
  backlog: number,
): Promise<number> {
  if (backlog === 0 || !record?.kept?.length) return backlog;
  const [acknowledged, last] = await Promise.all([source.acknowledged(segmentId), source.lastPosition(segmentId)]);
  const ranges = await rangesAfter(source, segmentId, record, acknowledged);
  if (ranges.length === 0) return backlog;
  if (hasReached(ranges.at(-1)?.upTo, record.settled) && hasReached(readFromOf(record), last)) return 0;
  // A time to live can have deleted kept entries, so the difference can be too low.
  return Math.max(1, backlog - ranges.reduce((sum, { entries }) => sum + entries, 0));
}

/** `unreplicatedEntries` for each segment. It calls `source` only if a cursor keeps entries, because that may create a subscription. */
export async function withoutKept(
  backlogs: ReadonlyMap<number, number>,
  records: ReadonlyMap<number, CursorRecord>,
  source: () => Source,
): Promise<ReadonlyMap<number, number>> {
  if (![...records.values()].some(({ kept }) => kept?.length)) return backlogs;
  const opened = source();
  const counts = Array.from(backlogs, async ([segmentId, backlog]) => {
    return [segmentId, await unreplicatedEntries(opened, segmentId, records.get(segmentId), backlog)] as const;
  });
  return new Map(await Promise.all(counts));
}
