/**
 * Times the wait of a partition for a producer's transaction. The loop's own timer does not serve: it also runs after
 * an election without new records, and then fires too early or never again.
 */
import type { LogEnd } from './partition-log.js';

/**
 * A healthy transaction can last for minutes, such as from one checkpoint of a Flink job to the next. By default, a broker allows
 * this many minutes, and `kafka-transactions.sh find-hanging` looks only at older transactions.
 */
const LASTING_MINUTES = 15;
const LASTING_MS = LASTING_MINUTES * 60_000;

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
    `an open transaction at offset ${stableOffset} has blocked the records up to offset ${offset - 1n} for ${LASTING_MINUTES} minutes. ` +
    'Let its producer end it. If kafka-transactions.sh find-hanging lists it, abort it with that tool'
  );
}
