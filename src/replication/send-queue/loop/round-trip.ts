/** The time of the quickest recent response. The way to a destination can become longer, as after its move to another region. */

const RECENT_MS = 10_000;

export class RoundTrip {
  ms: number | undefined;
  #atMs = 0;

  take(elapsedMs: number, nowMs: number): void {
    if (this.ms !== undefined && elapsedMs > this.ms && nowMs - this.#atMs < RECENT_MS) return;
    this.ms = elapsedMs;
    this.#atMs = nowMs;
  }
}
