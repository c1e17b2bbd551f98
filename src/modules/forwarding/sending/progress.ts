/** How far a source is, and for how long it has not moved. */

import { later } from '../contract/span.js';
import { OVERDUE_MS } from '../running/run.js';

export class Progress {
  #confirmed: bigint | undefined;
  #last: bigint | undefined;
  #movedAtMs: number;
  /** The first check since the last move that has found the source behind. It is infinite once that stall is reported. */
  #behindSinceMs: number | undefined;

  constructor(nowMs: number) {
    this.#movedAtMs = nowMs;
  }

  /** The destination has all records up to here. It falls only in `goBack`, although a new pipeline can begin earlier. */
  get confirmed(): bigint | undefined {
    return this.#confirmed;
  }

  /** The highest position of the log that is known. */
  get last(): bigint | undefined {
    return this.#last;
  }

  get movedAtMs(): number {
    return this.#movedAtMs;
  }

  see(position: bigint): void {
    this.#last = later(position, this.#last ?? position);
  }

  /** Returns true if that is a move. */
  confirm(position: bigint, nowMs: number): boolean {
    if (this.#confirmed !== undefined && position <= this.#confirmed) return false;
    this.goBack(position, nowMs);
    return true;
  }

  goBack(position: bigint, nowMs: number): void {
    this.#confirmed = position;
    this.#movedAtMs = nowMs;
    this.#behindSinceMs = undefined;
  }

  /** Takes the result of a check. Returns true once for each stall. */
  check(isBehind: boolean, nowMs: number): boolean {
    const sinceMs = this.#behindSinceMs ?? nowMs;
    const isStalled = isBehind && nowMs - sinceMs >= OVERDUE_MS;
    this.#behindSinceMs = isStalled ? Number.POSITIVE_INFINITY : isBehind ? sinceMs : undefined;
    return isStalled;
  }
}
