/** Copies the messages of each part of a batch together. Its loops use indexes, which are much faster than `for of` on typed arrays. */
import { type BatchTable, copyOf, RunCopier } from '../entry/index.js';

/**
 * Has the batch that is being divided, if that fits twice, and after it the present part. A copy within one buffer needs no view, so
 * it is the fastest for short ranges. And a part that is only compressed needs no memory of its own.
 */
const SCRATCH = new Uint8Array(1024 * 1024);

/** Use only one at a time, because all share their memory. */
export class Gatherer {
  private readonly isInScratch: boolean;
  /** The parts of a larger batch, one after the other. */
  private memory: { readonly regions: Uint8Array; readonly copier: RunCopier } | undefined;
  private used = 0;

  constructor(private readonly table: BatchTable) {
    this.isInScratch = 2 * table.bytes.length <= SCRATCH.length;
    if (this.isInScratch) SCRATCH.set(table.bytes);
  }

  /** The records of these messages. The next call can overwrite them, unless they have passed through `kept`. */
  gather(messages: Int32Array): Uint8Array {
    const { bytes, start, end } = this.table;
    if (this.isInScratch) return SCRATCH.subarray(bytes.length, this.copyRuns(messages, undefined, bytes.length));
    let length = 0;
    for (let m = 0; m < messages.length; m++) {
      const i = messages[m] as number;
      length += (end[i] as number) - (start[i] as number);
    }
    if (this.memory === undefined || this.used + length > this.memory.regions.length) {
      const regions = new Uint8Array(this.memory === undefined ? bytes.length : length);
      this.memory = { regions, copier: new RunCopier(regions, bytes) };
      this.used = 0;
    }
    this.used = this.copyRuns(messages, this.memory.copier, this.used);
    return this.memory.regions.subarray(this.used - length, this.used);
  }

  /** Without a copier, it copies within the scratch buffer. Returns the offset after the last message. */
  private copyRuns(messages: Int32Array, copier: RunCopier | undefined, offset: number): number {
    const { start, end } = this.table;
    let at = offset;
    for (let m = 0; m < messages.length; ) {
      const from = start[messages[m] as number] as number;
      let to = end[messages[m] as number] as number;
      // Copy adjacent messages together, which is faster.
      for (m++; m < messages.length && start[messages[m] as number] === to; m++)
        to = end[messages[m] as number] as number;
      if (copier === undefined) SCRATCH.copyWithin(at, from, to);
      else copier.copy(at, from, to);
      at += to - from;
    }
    return at;
  }
}

/** Returns bytes that no later part overwrites. */
export function kept(bytes: Uint8Array): Uint8Array {
  return bytes.buffer === SCRATCH.buffer ? copyOf(bytes) : bytes;
}
