/**
 * The decisions of the re-batcher, on hashes alone: which message goes into which part, and with which part index. All messages
 * of a key stay together and in order. The same hashes and layout always give the same parts.
 */
import { IsthmusError } from '../errors.js';
import type { RemoteSegments, Routes, SourceSegment } from '../fit-checks/internal.js';
import { checkRectangles, coversMessage, type Rectangle, routesAt, unkeyedPlace } from '../fit-checks/internal.js';
import type { Segment } from '../layout/index.js';
import {
  bucketIndex,
  bucketRange,
  contains,
  cutRange,
  FULL_RANGE,
  midpoint,
  type PartitionHash,
} from '../ring/index.js';

/** The hashes of messages, and room for their division. */
export interface HashColumns {
  /** For each message, a hash of 32 bits whose high half chooses the segment; -1 without a key. */
  readonly keyHashes: Float64Array;
  readonly bucketHashes: Int32Array;
  /** The index of each message's group, or -1. */
  readonly groupOf: Int32Array;
  /** The indexes of the messages, group after group. */
  readonly order: Int32Array;
}

/** The messages of a batch: the first `count` rows of the columns. */
export interface HashedBatch {
  readonly count: number;
  readonly columns: HashColumns;
  /** The hash that chooses the partition of a classic topic; -1 without a key. Absent if the keys are not known. */
  partitionHash?(index: number, hash: PartitionHash): number;
}

/** Allocates the columns for so many messages. */
export function hashColumns(rows: number): HashColumns {
  const memory = new ArrayBuffer(20 * rows);
  const column = (i: number) => new Int32Array(memory, 4 * i * rows, rows);
  return {
    keyHashes: new Float64Array(memory, 0, rows),
    bucketHashes: column(2),
    groupOf: column(3),
    order: column(4),
  };
}

/** The messages of one part. `indexes` are their places in the batch, ascending. */
export interface Portion {
  readonly segment: Segment;
  readonly rectangle: Rectangle;
  /** The part index. */
  readonly part: number;
  readonly indexes: Int32Array;
}

/** The messages for one bucket of one remote segment, or for one bucket hash of one partition. */
interface Group {
  readonly cell: number;
  readonly segmentIndex: number;
  readonly segment: Segment;
  /** The bucket hash of all messages, or -1 if the group has a whole bucket. */
  readonly bucketHash: number;
  hasUnkeyed: boolean;
  size: number;
  /** The place in `order` after the last index that has been written. */
  next: number;
}

/** The tables of a layout, checked for the segments that the batch reaches. The check never exceeds the batch's size. */
export function routesFor({ count, columns }: HashedBatch, source: SourceSegment, remote: RemoteSegments): Routes {
  let routes = routesAt(remote, unkeyedPlace(source));
  if (routes.segments.length <= count) return routesAt(remote, FULL_RANGE.start, FULL_RANGE.end);
  for (let i = 0; i < count; i++) {
    const hash = (columns.keyHashes[i] as number) >>> 16;
    if (!routes.isCurrent(remote.active, hash, hash)) routes = routesAt(remote, hash);
  }
  return routes;
}

/** Groups messages by remote segment and bucket, in their order. Leaves out those that are `done`, or whose index is not in `only`. */
export function divide(
  batch: HashedBatch,
  source: SourceSegment,
  routes: Routes,
  done: readonly Rectangle[] = [],
  only?: ReadonlySet<number>,
): Portion[] {
  checkRectangles(done);
  const { count, columns } = batch;
  const { keyHashes, bucketHashes, groupOf } = columns;
  const { segments, firstCell, scratch: groupOfCell } = routes;
  const isFiltered = only !== undefined || done.length > 0;
  // Key_Shared subscriptions choose the consumer by the same 16 bits as buckets do, so keys with one bucket hash can share a part.
  const groupOfKey = routes.separatesKeys(source) ? new Map<number, number>() : undefined;
  const groups: Group[] = [];
  // If one remote segment covers the source segment's whole hash range, send every message to it, even if a producer misrouted
  // the key. Unbatched messages follow the same rule, so a key always reaches the same remote segment.
  const coverIndex = routes.indexOfCover(source);
  const unkeyedIndex = routes.indexOfUnkeyed(source);
  const isOwnHash = routes.hash !== 'murmur3';
  const isStored = (i: number, keyHash: number, bucketHash: number) =>
    coversMessage(done, source, keyHash, bucketHash, batch.partitionHash?.bind(batch, i));
  try {
    for (let i = 0; i < count; i++) {
      const keyHash = keyHashes[i] as number;
      const bucketHash = bucketHashes[i] as number;
      if (isFiltered && (only?.has(i) === false || (done.length > 0 && isStored(i, keyHash, bucketHash)))) {
        groupOf[i] = -1;
        continue;
      }
      const hash = isOwnHash ? (batch.partitionHash?.(i, routes.hash) ?? keyHash) : keyHash;
      let segmentIndex = coverIndex;
      if (segmentIndex < 0)
        segmentIndex = hash < 0 ? unkeyedIndex : isOwnHash ? hash % segments.length : routes.indexOfKey(hash);
      const segment = segments[segmentIndex] as Segment;
      const cell = (firstCell[segmentIndex] as number) + bucketIndex(segment.entryBucketSplits, bucketHash);
      const key = cell * 0x10000 + bucketHash;
      let number = (groupOfKey === undefined ? groupOfCell[cell] : groupOfKey.get(key)) ?? 0;
      if (number === 0) {
        const own = groupOfKey === undefined ? -1 : bucketHash;
        number = groups.push({
          cell,
          segmentIndex,
          segment,
          bucketHash: own,
          hasUnkeyed: false,
          size: 0,
          next: 0,
        });
        if (groupOfKey === undefined) groupOfCell[cell] = number;
        else groupOfKey.set(key, number);
      }
      const group = groups[number - 1] as Group;
      groupOf[i] = number - 1;
      group.size++;
      if (hash < 0) group.hasUnkeyed = true;
    }
  } finally {
    for (const { cell } of groups) groupOfCell[cell] = 0;
  }
  fillIndexes(groups, batch);
  groups.sort((a, b) => a.cell - b.cell || a.bucketHash - b.bucketHash);
  return groups.map((group) =>
    portionOf(
      group.segment,
      rectangleOf(group, routes, source),
      columns.order.subarray(group.next - group.size, group.next),
    ),
  );
}

/**
 * Offers a share to `take`, which accepts it or returns why it is too large. Such a share is halved by bucket hash, and both
 * halves are offered, the lower one first. Throws `tooLarge` if a share of one bucket hash is too large.
 */
export function shrink(
  portion: Portion,
  bucketHashes: Int32Array,
  take: (portion: Portion) => string | undefined,
): void {
  const excess = take(portion);
  if (excess === undefined) return;
  const { segment, rectangle, indexes } = portion;
  const { buckets } = rectangle;
  if (buckets.start === buckets.end) {
    throw new IsthmusError('tooLarge', `${indexes.length} messages with bucket hash ${buckets.end} ${excess}`);
  }
  for (const half of cutRange(buckets, [midpoint(buckets)])) {
    const inHalf = indexes.filter((i) => contains(half, bucketHashes[i] as number));
    if (inHalf.length > 0) shrink(portionOf(segment, { ...rectangle, buckets: half }, inHalf), bucketHashes, take);
  }
}

/** The part index depends only on hashes, so it means the same after the layout of the remote has changed. */
function portionOf(segment: Segment, rectangle: Rectangle, indexes: Int32Array): Portion {
  return { segment, rectangle, part: rectangle.buckets.end, indexes };
}

function fillIndexes(groups: readonly Group[], { count, columns: { groupOf, order } }: HashedBatch): void {
  let total = 0;
  for (const group of groups) {
    group.next = total;
    total += group.size;
  }
  for (let i = 0; i < count; i++) {
    const number = groupOf[i] as number;
    if (number >= 0) order[(groups[number] as Group).next++] = i;
  }
}

function rectangleOf(group: Group, routes: Routes, source: SourceSegment): Rectangle {
  const { segment, segmentIndex, cell, bucketHash, hasUnkeyed: unkeyed } = group;
  const buckets =
    bucketHash >= 0
      ? { start: bucketHash, end: bucketHash }
      : bucketRange(segment.entryBucketSplits, cell - (routes.firstCell[segmentIndex] as number));
  if (!routes.classic || routes.indexOfCover(source) >= 0) return { range: segment.range, buckets };
  const { hash, segments } = routes;
  const by = routes.isFixed ? { isOfSegmentHash: true } : hash !== 'murmur3' && { hash };
  const residue = { modulus: segments.length, remainder: segmentIndex, ...by };
  return { range: FULL_RANGE, buckets, residue, unkeyed };
}
