/**
 * Divides a batch whose messages belong to several remote segments or buckets into smaller batches, called parts. All messages of
 * a key stay together and in order. The same batch and layout always give the same parts.
 */
import {
  type BatchTable,
  type DecodeLimits,
  type Entry,
  type EntryBuffers,
  openBatch,
  parseSourcePosition,
  type SourcePosition,
} from '../entry/index.js';
import { IsthmusError, show } from '../errors.js';
import type { Segment } from '../layout/index.js';
import { bucketIndex, bucketRange, contains, cutRange, FULL_RANGE, midpoint } from '../ring/index.js';
import { PartEncoder, type PartOptions } from './part.js';
import { isDone, type Rectangle } from './rectangle.js';
import { messageKeyHash, type RemoteLayout, type Routes, routesOf, type SourceSegment } from './routes.js';

export interface RebatchOptions extends PartOptions {
  /** Messages that the remote has already stored. They are left out. */
  readonly done?: readonly Rectangle[] | undefined;
  /** The indexes of the messages to send. Default: all. */
  readonly only?: ReadonlySet<number> | undefined;
  readonly limits?: DecodeLimits | undefined;
}

/** One of the batches into which a batch was divided. All its messages belong to one bucket of one remote segment. */
export interface Part {
  /** The remote segment to which the part goes. */
  readonly segmentId: number;
  /** The key hashes that this part covers: a whole bucket, or a subrange if the part had to be split to fit the size limit. */
  readonly rectangle: Rectangle;
  /** The original batch's source position, extended by a part number. That number is the end of the part's bucket hash range. */
  readonly position: SourcePosition;
  /** The lowest bucket hash of the part's messages. The remote uses it to detect an overlap with parts that it has stored. */
  readonly lowestHash: number;
  readonly buffers: EntryBuffers;
  readonly messageCount: number;
}

/**
 * Divides a batch. Returns the parts in the order of the remote segments and buckets; none if the remote already has all
 * messages. Throws `encryptedBatch`, `checksumMismatch`, `undecodableBatch`, `codecUnavailable` or `tooLarge` if the batch cannot
 * be divided, and `invalidArgument` for an entry that is not a batch or for a bad limit.
 */
export function rebatch(entry: Entry, source: SourceSegment, remote: RemoteLayout, options: RebatchOptions): Part[] {
  const { maxEntryBytes } = options;
  if (!(Number.isSafeInteger(maxEntryBytes) && maxEntryBytes > 0)) {
    throw new IsthmusError('invalidArgument', `maxEntryBytes is ${show(maxEntryBytes)}: must be a positive integer`);
  }
  const routes = routesOf(remote);
  const table = openBatch(entry, options.codecs, options.limits);
  const groups = groupMessages(table, source, routes, options);
  const encoder = new PartEncoder(entry, table, groups.bucketHashes, options);
  const base = wholePosition(options.stamp.sourcePosition);
  const parts: Part[] = [];
  for (const group of groups.list) emit(group.segment.segmentId, rectangleOf(group, routes, table), group.messages);
  return parts;

  /** Writes messages as one batch. If it is too large, divides them by their bucket hashes until each batch fits. */
  function emit(segmentId: number, rectangle: Rectangle, messages: Int32Array): void {
    if (messages.length === 0) return;
    const { buckets } = rectangle;
    const encoded = encoder.encode(messages, { ...base, part: buckets.end });
    if (encoded.length <= maxEntryBytes) {
      parts.push({
        segmentId,
        rectangle,
        position: { ...base, part: buckets.end },
        lowestHash: encoded.lowestHash,
        buffers: encoded.buffers,
        messageCount: messages.length,
      });
      return;
    }
    if (buckets.start === buckets.end) {
      throw new IsthmusError(
        'tooLarge',
        `${messages.length} messages with bucket hash ${buckets.end} need one entry of ${encoded.length} bytes; the limit is ${maxEntryBytes}`,
      );
    }
    for (const half of cutRange(buckets, [midpoint(buckets)])) {
      const inHalf = messages.filter((i) => contains(half, groups.bucketHashes[i] as number));
      emit(segmentId, { ...rectangle, buckets: half }, inHalf);
    }
  }
}

/** The messages for one bucket of one remote segment, in the order of the original batch. */
interface Group {
  readonly cell: number;
  readonly segmentIndex: number;
  readonly segment: Segment;
  readonly messages: Int32Array;
}

interface Groups {
  readonly list: readonly Group[];
  readonly bucketHashes: Uint16Array;
}

/** Groups messages by remote segment and bucket. Each group keeps the source order. */
function groupMessages(table: BatchTable, source: SourceSegment, routes: Routes, options: RebatchOptions): Groups {
  const { done = [], only } = options;
  const { count } = table;
  const bucketHashes = new Uint16Array(count);
  const groupOf = new Int32Array(count);
  const groupOfCell = routes.scratch;
  const cells: number[] = [];
  const segmentIndexes: number[] = [];
  const sizes: number[] = [];
  const unkeyedIndex = routes.indexOfUnkeyed(source);
  // If one remote segment covers the source segment's whole hash range, send every message to it, even if a producer misrouted
  // the key. Unbatched messages follow the same rule, so a key always reaches the same remote segment.
  const coverIndex = routes.indexOfCover(source);
  try {
    for (let i = 0; i < count; i++) {
      const keyHash = messageKeyHash(table, i, source);
      const bucketHash = table.bucketHash(i, keyHash);
      bucketHashes[i] = bucketHash;
      if (only?.has(i) === false || (done.length > 0 && isDone(done, source, keyHash, bucketHash))) {
        groupOf[i] = -1;
        continue;
      }
      const index = coverIndex >= 0 ? coverIndex : keyHash < 0 ? unkeyedIndex : routes.indexOfKey(keyHash);
      const splits = (routes.segments[index] as Segment).entryBucketSplits;
      const cell = (routes.firstCell[index] as number) + bucketIndex(splits, bucketHash);
      let group = (groupOfCell[cell] as number) - 1;
      if (group < 0) {
        group = cells.length;
        groupOfCell[cell] = group + 1;
        cells.push(cell);
        segmentIndexes.push(index);
        sizes.push(0);
      }
      groupOf[i] = group;
      sizes[group] = (sizes[group] as number) + 1;
    }
  } finally {
    for (const cell of cells) groupOfCell[cell] = 0;
  }
  const order = new Int32Array(count);
  const next: number[] = [];
  let total = 0;
  for (const size of sizes) {
    next.push(total);
    total += size;
  }
  for (let i = 0; i < count; i++) {
    const group = groupOf[i] as number;
    if (group < 0) continue;
    const at = next[group] as number;
    order[at] = i;
    next[group] = at + 1;
  }
  const list = cells.map((cell, group) => {
    const segmentIndex = segmentIndexes[group] as number;
    return {
      cell,
      segmentIndex,
      segment: routes.segments[segmentIndex] as Segment,
      messages: order.subarray((next[group] as number) - (sizes[group] as number), next[group]),
    };
  });
  return { list: list.sort((a, b) => a.cell - b.cell), bucketHashes };
}

function rectangleOf(group: Group, routes: Routes, table: BatchTable): Rectangle {
  const { segment, segmentIndex, cell, messages } = group;
  const buckets = bucketRange(segment.entryBucketSplits, cell - (routes.firstCell[segmentIndex] as number));
  if (!routes.classic) return { range: segment.range, buckets };
  const unkeyed = messages.some((i) => (table.keyStart[i] as number) < 0);
  const residue = { modulus: routes.segments.length, remainder: segmentIndex };
  return { range: FULL_RANGE, buckets, residue, unkeyed };
}

function wholePosition(position: SourcePosition | string): SourcePosition {
  const { ledgerId, entryId } = typeof position === 'string' ? parseSourcePosition(position) : position;
  return { ledgerId, entryId };
}
