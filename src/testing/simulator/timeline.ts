/**
 * Runs production code on virtual time. Each step fires the next timers and then drains the microtask queue, so that all runs
 * with the same seed are identical.
 */
import { VirtualClock } from '../index.js';

export class Timeline {
  readonly clock = new VirtualClock();
  private failure: Error | undefined;
  private readonly realWork: Promise<unknown>[] = [];

  /** If `isTogether` is true, all timers that are due in the same millisecond run in one step. */
  constructor(private readonly isTogether: boolean) {}

  /** Records an invariant violation. The next simulation step throws the first recorded violation. */
  fail(error: Error): void {
    this.failure ??= error;
  }

  /** Stops virtual time until `work` has ended, which takes real time. Returns `work`. */
  waitFor<T>(work: Promise<T>): Promise<T> {
    this.realWork.push(Promise.allSettled([work]));
    return work;
  }

  /** Runs the next timer. Returns false if there is none. */
  async step(): Promise<boolean> {
    const { clock } = this;
    if (!clock.runNext()) return false;
    if (this.isTogether) while (clock.nextAtMs === clock.nowMs) clock.runNext();
    await this.settleJobs();
    return true;
  }

  /** Advances the virtual time by `ms`, and runs all timers that become due. */
  async advance(ms: number): Promise<void> {
    const { clock } = this;
    const untilMs = clock.nowMs + ms;
    await this.settleJobs();
    while ((clock.nextAtMs ?? Number.POSITIVE_INFINITY) <= untilMs) await this.step();
    clock.advance(untilMs - clock.nowMs);
  }

  /** Drains the microtask queue: Node runs a `setImmediate` callback only after all queued promise callbacks. */
  private async settleJobs(): Promise<void> {
    await new Promise(setImmediate);
    while (this.realWork.length > 0) {
      await Promise.all(this.realWork.splice(0));
      await new Promise(setImmediate);
    }
    if (this.failure !== undefined) throw this.failure;
  }
}
