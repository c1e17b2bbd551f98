/** Estimates the time of a request that waits for nothing. Queues and chance only add time, so the quickest response counts. */

const RECENT_MS = 10_000;

export class RoundTrip {
  /** Undefined until the first response. */
  ms: number | undefined;
  /** The time at which `ms` was measured. */
  #atMs = 0;

  /**
   * A quicker response always replaces the estimate. A slower response replaces an old estimate, because the way can become longer. But
   * it does so only if no request could be smaller (`isLeast`); otherwise, the estimate would grow with the sender's own queue.
   */
  take(elapsedMs: number, isLeast: boolean, nowMs: number): void {
    const isReplaceable = isLeast && nowMs - this.#atMs >= RECENT_MS;
    if (this.ms !== undefined && elapsedMs > this.ms && !isReplaceable) return;
    this.ms = elapsedMs;
    this.#atMs = nowMs;
  }

  /** The part of a response's time that the way does not explain. */
  delayOf(elapsedMs: number): number {
    return Math.max(0, elapsedMs - (this.ms ?? elapsedMs));
  }
}
