/**
 * Finds out whether a store keeps `maxBytes`. One that ignores it must not be asked for many batches. One that returns nothing if its first
 * batch is too large would seem to be at its end. So a store gets a limit in bytes only after it has passed a trial.
 */
import { isSameEntry, type SourcePosition } from '../../../modules/entry/index.js';

/** It fits into the integer of any database. */
export const NO_BYTE_LIMIT = 2 ** 31 - 1;

/** A store that keeps this limit returns one batch, or one more with which it has noticed the excess. */
export const TRIAL = { maxBatches: 4, maxBytes: 1 };
const MOST_KEPT = 2;
/** The reader that makes the trial can end before its result. */
const RETRY_MS = 10_000;

interface SeenBatch {
  readonly position: SourcePosition;
  readonly bytes: number;
  readonly isCopy?: boolean;
}

export class ReadHabit {
  #keepsMaxBytes: boolean | undefined;
  #triedAtMs = Number.NEGATIVE_INFINITY;

  get keepsMaxBytes(): boolean {
    return this.#keepsMaxBytes === true;
  }

  /** If it returns true, repeat the read that has found these batches with the limits of `TRIAL`, and with the data of copies. */
  startsTrial(found: readonly SeenBatch[], nowMs: number): boolean {
    if (this.#keepsMaxBytes !== undefined || nowMs - this.#triedAtMs < RETRY_MS) return false;
    const [first] = found;
    if (first === undefined || found.length < TRIAL.maxBatches) return false;
    // The store can have left out the data of a copy.
    if (first.bytes <= TRIAL.maxBytes && !first.isCopy) return false;
    this.#triedAtMs = nowMs;
    return true;
  }

  /** `first` is the position of the first batch of the earlier read. */
  takeTrial(first: SourcePosition, result: readonly SeenBatch[]): void {
    const [batch] = result;
    // Batches have been deleted between the two reads, or the first one is too small to show anything.
    if (batch !== undefined && (!isSameEntry(batch.position, first) || batch.bytes <= TRIAL.maxBytes)) return;
    this.#keepsMaxBytes = batch !== undefined && result.length <= MOST_KEPT;
  }
}
