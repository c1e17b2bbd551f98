/**
 * The memory in which a batch is divided. It is reused, because new arrays would take a third of the time for a small batch. Its
 * loops use indexes, which are much faster than `for of` on typed arrays.
 */
import { type BatchTable, copyOf, newColumns } from '../entry/index.js';
import { hashColumns } from './division.js';

/** Memory that has grown beyond one of these sizes is not kept for the next batch. */
const KEPT_ROWS = 16_384;
const KEPT_BYTES = 4 * 1024 * 1024;

let idle: Scratch | undefined;

/** Lends the idle memory to `work`. A codec, checksum or hash that calls the re-batcher meanwhile gets other memory. */
export function withScratch<Result>(work: (scratch: Scratch) => Result): Result {
  const scratch = idle ?? new Scratch();
  idle = undefined;
  try {
    return work(scratch);
  } finally {
    if (scratch.isSmall) idle = scratch;
  }
}

export class Scratch {
  /** Has as many rows as the last result of `columnsFor`. */
  hashes = hashColumns(0);
  private columns = newColumns(0);
  /** Has the batch, and after it the present part. A copy within one buffer needs no view, so it is the fastest for short ranges. */
  private bytes = new Uint8Array(0);

  get isSmall(): boolean {
    return this.hashes.order.length <= KEPT_ROWS && this.bytes.length <= KEPT_BYTES;
  }

  readonly columnsFor = (rows: number): Int32Array[] => {
    if (rows > this.hashes.order.length) {
      this.columns = newColumns(rows);
      this.hashes = hashColumns(rows);
    }
    return this.columns;
  };

  load({ bytes }: BatchTable): void {
    if (2 * bytes.length > this.bytes.length) this.bytes = new Uint8Array(2 * bytes.length);
    this.bytes.set(bytes);
  }

  /** The records of these messages of the loaded batch. The next call overwrites them, unless they have passed through `kept`. */
  gather({ bytes: { length }, start, end }: BatchTable, messages: Int32Array): Uint8Array {
    const { bytes } = this;
    let at = length;
    for (let m = 0; m < messages.length;) {
      const from = start[messages[m] as number] as number;
      let to = end[messages[m] as number] as number;
      // Copy adjacent messages together, which is faster.
      for (m++; m < messages.length && start[messages[m] as number] === to; m++)
        to = end[messages[m] as number] as number;
      bytes.copyWithin(at, from, to);
      at += to - from;
    }
    return bytes.subarray(length, at);
  }

  /** Returns bytes that no later part overwrites. */
  kept(bytes: Uint8Array): Uint8Array {
    return bytes.buffer === this.bytes.buffer ? copyOf(bytes) : bytes;
  }
}
