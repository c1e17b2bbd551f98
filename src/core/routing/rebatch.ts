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
import { isLegacy, type Segment } from '../layout/index.js';
import { bucketIndex, bucketRange, contains, cutRange, FULL_RANGE, midpoint } from '../ring/index.js';
import { PartEncoder, type PartOptions, partitionProperty } from './part.js';
import { messagePartitionHash } from './partitions.js';
import { coversMessage, type Rectangle, type Residue } from './rectangle.js';
import { messageKeyHash, type RemoteLayout, type Routes, routesOf, type SourceSegment } from './routes.js';

/** The options of `rebatch`: how parts are written, and which messages are left out. */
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
 *
 * @example
 * ```ts
 * const stamp = { replicatedFrom: 'east', sourcePosition: '7:3' };
 * const parts = rebatch(parseEntry(bytes), source, remote, { stamp, codecs, maxEntryBytes: 5_000_000 });
 * ```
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
  let partition: Uint8Array | undefined;
  let previous: Segment | undefined;
  for (const group of groups.list) {
    const rectangle = rectangleOf(group, routes, source);
    if (group.segment !== previous && isLegacy(group.segment))
      partition = partitionProperty(rectangle.residue ?? ALL_KEYS);
    previous = group.segment;
    emit(group.segment.segmentId, rectangle, group.messages);
  }
  return parts;

  /** Writes messages as one batch. If it is too large, divides them by their bucket hashes until each batch fits. */
  function emit(segmentId: number, rectangle: Rectangle, messages: Int32Array): void {
    if (messages.length === 0) return;
    const { buckets } = rectangle;
    const encoded = encoder.encode(messages, { ...base, part: buckets.end }, partition);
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

const ALL_KEYS: Residue = { modulus: 1, remainder: 0 };

/** The messages for one bucket of one remote segment, or for one bucket hash of one partition, in the order of the original batch. */
interface Group {
  readonly cell: number;
  readonly segmentIndex: number;
  readonly segment: Segment;
  /** The bucket hash of all messages, or -1 if the group has a whole bucket. */
  readonly bucketHash: number;
  hasUnkeyed: boolean;
  size: number;
  messages: Int32Array;
}

interface Groups {
  readonly list: readonly Group[];
  readonly bucketHashes: Uint16Array;
}

const NO_MESSAGES = new Int32Array(0);

/** Groups messages by remote segment and bucket. Each group keeps the source order. */
function groupMessages(table: BatchTable, source: SourceSegment, routes: Routes, options: RebatchOptions): Groups {
  const { done = [], only } = options;
  const { count } = table;
  const bucketHashes = new Uint16Array(count);
  const groupOf = new Int32Array(count);
  const groupOfCell = routes.scratch;
  // Key_Shared subscriptions choose the consumer by the same 16 bits as buckets do, so keys with one bucket hash can share a part.
  const groupOfKey = routes.separatesKeys(source) ? new Map<number, number>() : undefined;
  const groups: Group[] = [];
  const unkeyedIndex = routes.indexOfUnkeyed(source);
  // If one remote segment covers the source segment's whole hash range, send every message to it, even if a producer misrouted
  // the key. Unbatched messages follow the same rule, so a key always reaches the same remote segment.
  const coverIndex = routes.indexOfCover(source);
  const isOwnHash = routes.hash !== 'murmur3';
  const isStored = (i: number, keyHash: number, bucketHash: number) =>
    coversMessage(done, source, keyHash, bucketHash, (hash) => messagePartitionHash(table, i, hash));
  try {
    for (let i = 0; i < count; i++) {
      const keyHash = messageKeyHash(table, i, source);
      const bucketHash = table.bucketHash(i, keyHash);
      bucketHashes[i] = bucketHash;
      if (only?.has(i) === false || (done.length > 0 && isStored(i, keyHash, bucketHash))) {
        groupOf[i] = -1;
        continue;
      }
      const hash = isOwnHash ? messagePartitionHash(table, i, routes.hash) : keyHash;
      const keyedIndex = hash < 0 ? unkeyedIndex : isOwnHash ? hash % routes.segments.length : routes.indexOfKey(hash);
      const segmentIndex = coverIndex >= 0 ? coverIndex : keyedIndex;
      const segment = routes.segments[segmentIndex] as Segment;
      const cell = (routes.firstCell[segmentIndex] as number) + bucketIndex(segment.entryBucketSplits, bucketHash);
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
          messages: NO_MESSAGES,
        });
        if (groupOfKey === undefined) groupOfCell[cell] = number;
        else groupOfKey.set(key, number);
      }
      const group = groups[number - 1] as Group;
      groupOf[i] = number - 1;
      group.size++;
      group.hasUnkeyed ||= hash < 0;
    }
  } finally {
    for (const { cell } of groups) groupOfCell[cell] = 0;
  }
  const order = new Int32Array(count);
  let total = 0;
  for (const group of groups) {
    group.messages = order.subarray(total, total + group.size);
    total += group.size;
  }
  for (let i = 0; i < count; i++) {
    const group = (groupOf[i] as number) < 0 ? undefined : groups[groupOf[i] as number];
    if (group !== undefined) group.messages[group.messages.length - group.size--] = i;
  }
  return { list: groups.sort((a, b) => a.cell - b.cell || a.bucketHash - b.bucketHash), bucketHashes };
}

function rectangleOf(group: Group, routes: Routes, source: SourceSegment): Rectangle {
  const { segment, segmentIndex, cell, bucketHash, hasUnkeyed: unkeyed } = group;
  const buckets =
    bucketHash >= 0
      ? { start: bucketHash, end: bucketHash }
      : bucketRange(segment.entryBucketSplits, cell - (routes.firstCell[segmentIndex] as number));
  if (!routes.classic || routes.indexOfCover(source) >= 0) return { range: segment.range, buckets };
  const { hash, segments } = routes;
  const residue = { modulus: segments.length, remainder: segmentIndex, ...(hash === 'murmur3' ? {} : { hash }) };
  return { range: FULL_RANGE, buckets, residue, unkeyed };
}

function wholePosition(position: SourcePosition | string): SourcePosition {
  const { ledgerId, entryId } = typeof position === 'string' ? parseSourcePosition(position) : position;
  return { ledgerId, entryId };
}
