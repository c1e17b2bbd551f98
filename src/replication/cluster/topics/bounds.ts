/** Finds the position after which a peer starts in a segment. */

import { formatSourcePosition, isAfter, later, type SourcePosition } from '../../../modules/entry/index.js';
import { refuseArgument } from '../../../modules/errors.js';
import type { Layout, Segment } from '../../../modules/layout/index.js';
import { coverTogether } from '../../../modules/ring/index.js';
import { readSegment } from '../records.js';
import type { ReadLimit, TopicReads } from '../store.js';

/** For reads that go through a whole segment, and keep only positions. */
export const SCAN_LIMIT: ReadLimit = { maxBatches: 1_000, maxBytes: 2 ** 20 };

/** The position of the last batch that a segment has had. Without `lastPosition` in the store, this reads the whole segment. */
export async function lastPositionOf<Data>(
  topic: TopicReads<Data>,
  segmentId: number,
): Promise<SourcePosition | undefined> {
  if (topic.lastPosition !== undefined) return (await topic.lastPosition(segmentId)) ?? undefined;
  let last: SourcePosition | undefined;
  for (;;) {
    const result = await readSegment(topic, segmentId, last, SCAN_LIMIT);
    const position = result.batches.at(-1)?.position;
    if (position === undefined) return later(last, result.deletedUpTo ?? undefined);
    if (last !== undefined && !isAfter(position, last)) {
      refuseArgument('the last position of a read', position, `after ${formatSourcePosition(last)}`);
    }
    last = position;
  }
}

/** The segments that have lost batches or ancestors to retention, each with the last position that it has deleted. */
export async function deletedHistoryOf<Data>(
  topic: TopicReads<Data>,
  layout: Layout,
): Promise<[Segment, SourcePosition | undefined][]> {
  const history: [Segment, SourcePosition | undefined][] = [];
  for (const segment of layout.segments.values()) {
    const { batches, deletedUpTo } = await readSegment(topic, segment.segmentId, undefined, {
      ...SCAN_LIMIT,
      maxBatches: 1,
    });
    // A store may delete in any order. A start after `deletedUpTo` would then exclude a batch that exists.
    const isPrefix = batches.every(({ position }) => isAfter(position, deletedUpTo ?? undefined));
    const upTo = isPrefix ? (deletedUpTo ?? undefined) : undefined;
    if (upTo !== undefined || hasPrunedParent(layout, segment)) history.push([segment, upTo]);
  }
  return history;
}

export function hasPrunedParent({ segments }: Layout, { createdAtEpoch, parentIds, range }: Segment): boolean {
  const ranges = parentIds.flatMap((segmentId) => segments.get(segmentId)?.range ?? []);
  return createdAtEpoch > 0 && !coverTogether(ranges, range);
}
