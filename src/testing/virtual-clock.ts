/**
 * A clock whose time passes only when a test advances it. Callbacks run in the order of their times. Those with equal times run
 * in the order in which they were scheduled, so that test runs are repeatable.
 */

/** The number of callbacks that may run without any time passing. After more, the clock assumes an endless loop and throws. */
const MOST_AT_ONCE = 100_000;

interface Scheduled {
  readonly atMs: number;
  readonly run: () => void;
}

/** A clock whose time passes only when a test advances it. Callbacks run in the order of their times. */
export class VirtualClock {
  /** The current time in milliseconds since the epoch. */
  nowMs: number;
  /** The scheduled callbacks by descending time. The next one is the last element, which can be removed quickly. */
  private readonly scheduled: Scheduled[] = [];
  private ran = 0;
  private ranNow = 0;

  constructor(startMs = 1_700_000_000_000) {
    this.nowMs = startMs;
  }

  /** Runs a callback after `delayMs`, a whole number of milliseconds from 0. The returned function cancels the callback. */
  schedule(delayMs: number, run: () => void): () => void {
    const entry = { atMs: this.nowMs + delayMs, run };
    let low = 0;
    let high = this.scheduled.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.scheduled[middle] as Scheduled).atMs > entry.atMs) low = middle + 1;
      else high = middle;
    }
    this.scheduled.splice(low, 0, entry);
    return () => {
      const at = this.scheduled.indexOf(entry);
      if (at >= 0) this.scheduled.splice(at, 1);
    };
  }

  /** Number of callbacks that have run. */
  get steps(): number {
    return this.ran;
  }

  /** The time of the next callback; undefined if there is none. */
  get nextAtMs(): number | undefined {
    return this.scheduled.at(-1)?.atMs;
  }

  /**
   * Advances the time to the next callback and runs it. Returns false if no callback is scheduled. Throws if callbacks schedule
   * each other endlessly at the same time.
   */
  runNext(): boolean {
    const next = this.scheduled.pop();
    if (next === undefined) return false;
    this.ranNow = next.atMs === this.nowMs ? this.ranNow + 1 : 0;
    if (this.ranNow > MOST_AT_ONCE) throw new Error(`time stands still at ${this.nowMs} ms`);
    this.nowMs = next.atMs;
    this.ran++;
    next.run();
    return true;
  }

  /** Advances the time by `ms`, and runs all callbacks that become due, including new ones. */
  advance(ms: number): void {
    const untilMs = this.nowMs + ms;
    while ((this.nextAtMs ?? Number.POSITIVE_INFINITY) <= untilMs) this.runNext();
    this.nowMs = untilMs;
  }
}
