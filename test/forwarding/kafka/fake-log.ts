/** One partition of a simulated broker. Each batch has one offset, and no checksum. */
import type { PartitionRequest } from '../../../src/forwarding/kafka/decide/fetch-session.js';
import type { PartitionResponse } from '../../../src/forwarding/kafka/wire/fetch.js';

interface Batch {
  readonly offset: number;
  readonly epoch: number;
  readonly timeMs: number;
  /** Compaction leaves an `emptied` batch at the end of a log. */
  readonly kind: 'plain' | 'transactional' | 'marker' | 'emptied';
}

const ATTRIBUTES = { plain: 0, emptied: 0, transactional: 0x10, marker: 0x30 };
const BATCHES_PER_FETCH = 50;

function bytesOf({ offset, epoch, timeMs, kind }: Batch): Buffer {
  const key = Buffer.from(`key-${offset}`);
  // The length, the attributes, the two deltas, the key, a null value, and no headers.
  const record = [0, 0, 0, 0, 2 * key.length, ...key, 1, 0];
  const batch = Buffer.concat([Buffer.alloc(61), Buffer.from(kind === 'emptied' ? [] : record)]);
  batch.writeBigInt64BE(BigInt(offset), 0);
  batch.writeUInt32BE(batch.length - 12, 8);
  batch.writeInt32BE(epoch, 12);
  batch.writeUInt8(2, 16);
  batch.writeInt16BE(ATTRIBUTES[kind], 21);
  batch.writeBigInt64BE(BigInt(timeMs), 27);
  batch.writeInt32BE(kind === 'emptied' ? 0 : 1, 57);
  return batch;
}

export class FakeLog {
  epoch = 0;
  start = 0;
  end = 0;
  #batches: Batch[] = [];
  #openedAt: number | undefined;
  readonly #aborted: { readonly first: number; readonly last: number }[] = [];

  get stableOffset(): number {
    return this.#openedAt ?? this.end;
  }

  append(count: number, kind: Batch['kind'] = 'plain', timeMs = 0): void {
    if (kind === 'transactional') this.#openedAt ??= this.end;
    for (let i = 0; i < count; i++) this.#batches.push({ offset: this.end++, epoch: this.epoch, timeMs, kind });
  }

  endTransaction(how: 'commit' | 'abort'): void {
    if (how === 'abort') this.#aborted.push({ first: this.stableOffset, last: this.end });
    this.#openedAt = undefined;
    this.append(1, 'marker');
  }

  expire(before: number): void {
    this.start = before;
    this.#batches = this.#batches.filter(({ offset }) => offset >= before);
  }

  /** Removes the records from this offset on. */
  compact(from: number): void {
    this.#batches = this.#batches.filter(({ offset }) => offset < from);
    this.#batches.push({ offset: this.end - 1, epoch: this.epoch, timeMs: 0, kind: 'emptied' });
  }

  /** Removes single records, as compaction does before the end of a log. */
  remove(...offsets: number[]): void {
    this.#batches = this.#batches.filter(({ offset }) => !offsets.includes(offset));
  }

  /** The first offset with this time or a later one, or -1. */
  offsetAt(timeMs: number): number {
    return this.#batches.find((batch) => batch.timeMs >= timeMs)?.offset ?? -1;
  }

  /** The election is unclean if the new leader has an earlier end. */
  elect(end = this.end): void {
    this.epoch++;
    this.end = end;
    this.#batches = this.#batches.filter(({ offset }) => offset < end);
  }

  endOfEpoch(epoch: number): number {
    return this.#batches.find((batch) => batch.epoch > epoch)?.offset ?? this.end;
  }

  fetch({ partition, fetchOffset, lastFetchedEpoch }: PartitionRequest): PartitionResponse | 'outOfRange' | undefined {
    const aborted = this.#aborted
      .filter(({ last }) => last >= fetchOffset)
      .map(({ first }) => ({ producerId: 0n, firstOffset: BigInt(first) }));
    const response = { partition, errorCode: 0, stableOffset: BigInt(this.stableOffset), aborted };
    const endOfEpoch = BigInt(this.endOfEpoch(lastFetchedEpoch));
    if (fetchOffset < this.start) return 'outOfRange';
    if (lastFetchedEpoch >= 0 && endOfEpoch < fetchOffset)
      return { ...response, log: Buffer.alloc(0), divergesAt: endOfEpoch };
    if (fetchOffset > this.end) return 'outOfRange';
    const batches = this.#batches.filter(({ offset }) => offset >= fetchOffset && offset < this.stableOffset);
    if (batches.length === 0) return undefined;
    return { ...response, log: Buffer.concat(batches.slice(0, BATCHES_PER_FETCH).map(bytesOf)), divergesAt: undefined };
  }
}
