/** The re-batcher for Pulsar's entries: opens a batch, has its messages divided by their hashes, and writes the parts. */
import {
  type BatchTable,
  checkEntry,
  checkPosition,
  type DecodeLimits,
  type Entry,
  type EntryBuffers,
  openBatch,
  parseSourcePosition,
  type SourcePosition,
} from '../entry/index.js';
import { checkObject, IsthmusError, refuseArgument, show } from '../errors.js';
import type { Rectangle, Residue } from '../fit-checks/internal.js';
import {
  checkSource,
  messageKeyHash,
  messagePartitionHash,
  type RemoteLayout,
  type RemoteSegments,
  routesOf,
  type SourceSegment,
} from '../fit-checks/internal.js';
import { isLegacy, type Segment } from '../layout/index.js';
import { hashBytes } from '../ring/index.js';
import { divide, type HashColumns, type HashedBatch, type Portion, routesFor, shrink } from './division.js';
import { PartEncoder, type PartOptions, partitionProperty } from './part.js';
import { type Scratch, withScratch } from './scratch.js';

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
export function rebatch(
  entry: Entry,
  source: SourceSegment,
  remote: RemoteLayout | RemoteSegments,
  options: RebatchOptions,
): Part[] {
  checkEntry(entry);
  checkSource(source);
  checkObject('options', options);
  checkObject('stamp', options.stamp);
  const { maxEntryBytes, only } = options;
  if (only !== undefined && typeof only?.has !== 'function') refuseArgument('only', only, 'a Set of indexes');
  if (!(Number.isSafeInteger(maxEntryBytes) && maxEntryBytes > 0)) {
    throw new IsthmusError('invalidArgument', `maxEntryBytes is ${show(maxEntryBytes)}: must be a positive integer`);
  }
  // An invalid layout is refused before the batch is opened.
  routesOf(remote);
  return withScratch((scratch) => partsOf(entry, source, remote, options, scratch));
}

function partsOf(
  entry: Entry,
  source: SourceSegment,
  remote: RemoteSegments,
  options: RebatchOptions,
  scratch: Scratch,
): Part[] {
  const { maxEntryBytes, done, only } = options;
  const table = openBatch(entry, options.codecs, options.limits, scratch.columnsFor);
  const hashes = hashesOf(table, source, scratch.hashes);
  const { bucketHashes } = hashes.columns;
  const portions = divide(hashes, source, routesFor(hashes, source, remote), done, only);
  const encoder = new PartEncoder(entry, table, scratch, options);
  const { sourcePosition: whole } = options.stamp;
  if (typeof whole !== 'string') checkPosition(whole);
  const { ledgerId, entryId } = typeof whole === 'string' ? parseSourcePosition(whole) : whole;
  const parts: Part[] = [];
  let partition: Uint8Array | undefined;
  let previous: Segment | undefined;
  for (const portion of portions) {
    if (portion.segment !== previous && isLegacy(portion.segment))
      partition = partitionProperty(portion.rectangle.residue ?? ALL_KEYS);
    previous = portion.segment;
    shrink(portion, bucketHashes, write);
  }
  return parts;

  function write({ segment, rectangle, part, indexes }: Portion): string | undefined {
    const position = { ledgerId, entryId, part };
    const { length, lowestHash, buffers } = encoder.encode(indexes, position, partition);
    if (length > maxEntryBytes) return `need one entry of ${length} bytes; the limit is ${maxEntryBytes}`;
    parts.push({
      segmentId: segment.segmentId,
      rectangle,
      position,
      lowestHash,
      buffers,
      messageCount: indexes.length,
    });
    return undefined;
  }
}

const ALL_KEYS: Residue = { modulus: 1, remainder: 0 };

/** Hashes the keys of a batch where they lie in its payload. */
function hashesOf(table: BatchTable, source: SourceSegment, columns: HashColumns): HashedBatch {
  const { count, bytes, keyStart, keyEnd, orderingKeyStart } = table;
  const { keyHashes, bucketHashes } = columns;
  const hasOwnHash = source.segmentHash !== undefined;
  for (let i = 0; i < count; i++) {
    const start = keyStart[i] as number;
    if (start >= 0 && !hasOwnHash && (orderingKeyStart[i] as number) < 0) {
      // The usual message has one hash for both. Calls through the table would allocate it, because it has 32 bits.
      const hash = hashBytes(bytes, start, keyEnd[i] as number);
      keyHashes[i] = hash;
      bucketHashes[i] = hash & 0xffff;
    } else {
      const hash = messageKeyHash(table, i, source);
      keyHashes[i] = hash;
      bucketHashes[i] = table.bucketHash(i, hash);
    }
  }
  return { count, columns, partitionHash: (index, hash) => messagePartitionHash(table, index, hash) };
}
