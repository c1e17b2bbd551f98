/**
 * Limits a kind of poll that each topic repeats. Up to 200 topics keep their interval. With more, the interval grows in proportion,
 * so that the load on the brokers does not.
 */

const POLLS_PER_INTERVAL = 200;

export class PollQuota {
  private usedUntilMs = Number.NEGATIVE_INFINITY;

  /** Reserves one poll, and returns how long it has to wait. */
  reserve(intervalMs: number, nowMs: number): number {
    this.usedUntilMs = Math.max(this.usedUntilMs, nowMs - intervalMs) + intervalMs / POLLS_PER_INTERVAL;
    return Math.max(0, Math.floor(this.usedUntilMs - nowMs));
  }
}
