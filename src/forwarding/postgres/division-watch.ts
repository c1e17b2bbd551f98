/** Notices a `write` that fails for most lists although it takes each record, such as an upsert with repeated keys. */
import { textOf } from './failures.js';

const RECENT_LISTS = 32;
const REPORT_EVERY_MS = 60_000;

export class DivisionWatch {
  /** For each recent list, how often `write` has failed before all parts were stored. */
  readonly #failures: number[] = [];
  #reportedAtMs = Number.NEGATIVE_INFINITY;

  /** Takes a stored list, with the failures that no rejected record explains. Returns a report if one is due. */
  take(failures: number, cause: unknown, nowMs: number): Error | undefined {
    const recent = this.#failures;
    recent.push(failures);
    if (recent.length > RECENT_LISTS) recent.shift();
    if (failures === 0 || nowMs - this.#reportedAtMs < REPORT_EVERY_MS) return undefined;
    const divided = recent.filter((count) => count > 0).length;
    const total = recent.reduce((sum, count) => sum + count);
    // A few failures just after the start are no pattern.
    if (divided <= recent.length / 2 || total <= RECENT_LISTS / 2) return undefined;
    this.#reportedAtMs = nowMs;
    const problem = 'the records are stored, but write takes most lists only in smaller parts, which is slow';
    return new Error(`${problem}. It has failed ${total} times, last with: ${textOf(cause)}`, { cause });
  }
}
