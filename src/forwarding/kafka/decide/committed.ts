/** Turns the fetched part of a partition into a read: the committed records after a position, within a limit of bytes. */
import type { KafkaRecord } from '../types.js';
import { type Batch, type BatchCodecs, batchesIn, type OpenBatch, openBatch } from './batches.js';
import { type PartitionId, positionAt } from './positions.js';

/** The objects of a record take memory too. Without this, a limit in bytes would admit millions of tiny records. */
const BYTES_PER_RECORD = 64;
const LEFT_OUT: OpenBatch = { records: [], bytes: 0 };

export interface Fetched {
  readonly log: Buffer;
  /** The aborted transactions that overlap `log`. A broker sends their records too. */
  readonly aborted: readonly { readonly producerId: bigint; readonly firstOffset: bigint }[];
}

export interface Wanted extends PartitionId {
  readonly after: bigint;
  /** The first offset to return. The first batch can begin before it. */
  readonly offset: bigint;
  readonly maxBytes: number;
}

/** The sizes of a read, which predict those of the next read. */
export interface Sizes {
  /** In memory. */
  readonly bytes: number;
  /** On the wire. */
  readonly fetchedBytes: number;
  readonly largestBatch: number;
}

export interface Committed {
  readonly records: readonly KafkaRecord[];
  /** It also passes markers, aborted records and compacted records. */
  readonly upTo: bigint;
  /** The first offset that compaction has removed, or the first of a batch from which it has removed records. */
  readonly gapAt: bigint | undefined;
  readonly sizes: Sizes;
}

/** Takes whole batches, and at least one. Returns `wentBack` if a new record has a position that was already read. */
export function committedIn({ log, aborted }: Fetched, wanted: Wanted, codecs: BatchCodecs): Committed | 'wentBack' {
  const records: KafkaRecord[] = [];
  const sizes = { bytes: 0, fetchedBytes: 0, largestBatch: 0 };
  const laterAborts = aborted.toSorted((a, b) => Number(b.firstOffset - a.firstOffset));
  const abortingProducers = new Set<bigint>();
  let upTo = wanted.after;
  let nextOffset = wanted.offset;
  let gapAt: bigint | undefined;

  for (const batch of batchesIn(log, codecs)) {
    const isPartlyRead = batch.firstOffset < wanted.offset;
    const firstOffset = isPartlyRead ? wanted.offset : batch.firstOffset;
    if (positionAt(batch.epoch, firstOffset) <= wanted.after) return 'wentBack';
    for (let next = laterAborts.at(-1); next && next.firstOffset <= batch.lastOffset; next = laterAborts.at(-1)) {
      abortingProducers.add(next.producerId);
      laterAborts.pop();
    }
    // A producer has one transaction at a time, so its next marker ends the aborted transaction.
    if (batch.kind === 'marker') abortingProducers.delete(batch.producerId);
    const isAborted = batch.kind === 'transactional' && abortingProducers.has(batch.producerId);
    const open = batch.kind === 'marker' || isAborted ? LEFT_OUT : openBatch(batch, wanted, codecs);

    const bytes = Math.max(batch.bytes.length, open.bytes + BYTES_PER_RECORD * open.records.length);
    if (records.length > 0 && sizes.bytes + bytes > wanted.maxBytes) break;
    for (const record of open.records) if (record.offset >= firstOffset) records.push(record);
    if (batch.firstOffset > nextOffset || !isWholeFrom(firstOffset, batch, open)) gapAt ??= nextOffset;
    nextOffset = batch.lastOffset + 1n;
    upTo = positionAt(batch.epoch, batch.lastOffset);
    sizes.bytes += bytes;
    sizes.fetchedBytes += batch.bytes.length;
    sizes.largestBatch = Math.max(sizes.largestBatch, batch.bytes.length);
  }
  return { records, upTo, gapAt, sizes };
}

/** True if compaction has removed no record of the batch from this offset on. */
function isWholeFrom(offset: bigint, { firstOffset, lastOffset, recordCount }: Batch, { records }: OpenBatch): boolean {
  if (Number(lastOffset - firstOffset) + 1 === recordCount) return true;
  return Number(lastOffset - offset) + 1 === records.filter((record) => record.offset >= offset).length;
}

/** The size of a record in memory, without its part of the batch's framing. */
export function sizeOf({ key, value, headers }: KafkaRecord): number {
  let bytes = BYTES_PER_RECORD + (key?.length ?? 0) + (value?.length ?? 0);
  for (const header of headers) bytes += Buffer.byteLength(header.key) + (header.value?.length ?? 0);
  return bytes;
}

/**
 * How many bytes to fetch for a read of `maxBytes`. A broker sends a batch above this limit only as the first of its response, so a
 * limit below the usual batch would serve one partition at a time.
 */
export function fetchSizeFor(maxBytes: number, last: Sizes | undefined): number {
  const limit = Math.min(maxBytes, 2 ** 30);
  if (last === undefined) return Math.ceil(limit);
  return Math.max(last.largestBatch, Math.ceil((limit * last.fetchedBytes) / last.bytes));
}
