/** What is used of a rate. An excess counts against the next periods. */
export class Allowance {
  private used = 0;
  private sinceMs = 0;

  /** Returns 0 if something is left now, or the time until the next period. A limit of 0 or less is none. */
  waitMs(nowMs: number, limit: number, periodMs = 1_000): number {
    const periods = Math.floor((nowMs - this.sinceMs) / periodMs);
    this.sinceMs += periods * periodMs;
    this.used = limit > 0 ? Math.max(0, this.used - periods * limit) : 0;
    return limit > 0 && this.used >= limit ? this.sinceMs + periodMs - nowMs : 0;
  }

  /** Uses an amount even if nothing is left, and returns the time until a limit for each second has made up for the excess. */
  overdraw(nowMs: number, amount: number, limit: number): number {
    this.waitMs(nowMs, limit);
    this.use(amount);
    return this.used < limit ? 0 : this.sinceMs + 1_000 * Math.floor(this.used / limit) - nowMs;
  }

  use(amount: number): void {
    this.used += amount;
  }
}
