/**
 * Times the wait of a partition for a producer's transaction. The loop's own timer does not serve: it also runs after
 * an election without new records, and then fires too early or never again.
 */
import type { LogEnd } from './partition-log.js';

/** By default, Kafka aborts a transaction after this time. */
const LASTING_MS = 60_000;

export class OpenTransaction {
  /** `sinceMs` is infinite once the wait is reported. */
  #wait: { readonly offset: bigint; sinceMs: number } | undefined;

  /** True if the copy cannot read this offset before the transaction ends. */
  blocks(offset: bigint): boolean {
    return this.#wait !== undefined && offset >= this.#wait.offset;
  }

  /** Takes the latest end of the log, and the next offset to read. Returns true once for each lasting wait. */
  check({ offset, stableOffset }: LogEnd, nextOffset: bigint, nowMs: number): boolean {
    if (nextOffset < stableOffset || nextOffset >= offset) {
      this.#wait = undefined;
      return false;
    }
    if (this.#wait?.offset !== stableOffset) this.#wait = { offset: stableOffset, sinceMs: nowMs };
    if (nowMs - this.#wait.sinceMs < LASTING_MS) return false;
    this.#wait.sinceMs = Number.POSITIVE_INFINITY;
    return true;
  }
}

export function openTransactionText({ offset, stableOffset }: LogEnd): string {
  return (
    `an open transaction at offset ${stableOffset} has blocked the records up to offset ${offset - 1n} for a minute. ` +
    'Let its producer end it, or find and abort it with kafka-transactions.sh'
  );
}
