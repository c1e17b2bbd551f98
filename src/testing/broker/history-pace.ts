/**
 * The time of one history. It passes in ticks.
 *
 * For a broker in memory that uses `wait`, a tick takes no real time, and each run of a history is the same. For a store on a
 * server, a tick lasts about as long as a call of the broker, so that a slow store causes no timeouts. For a broker with its own
 * timers, time passes at its real speed.
 */
import { BrokenInvariant } from '../histories/broken-invariant.js';
import { watched } from '../suite/index.js';
import { VirtualClock } from '../virtual-clock.js';

/**
 * A call hangs if it takes longer than the setup's patience, than `leastMs` of real time, and than `slowestCalls` times the slowest
 * call. While a real store runs statements, the call may take `busyFactor` times as long. The statements may be those of a loop.
 */
const CALL = { leastMs: 30_000, slowestCalls: 50, busyFactor: 20 };

/** A wait lasts at least a tick, or this long, which saves polls. Longer waits are exact, because a loop may count them as its clock. */
const EXACT_MS = 100;

/** The weight of the newest call in the average latency. */
const SMOOTHING = 0.2;

export class HistoryPace {
  /** False as long as the broker may have timers of its own only. */
  isWaitUsed = false;
  /** The longest call so far, in real milliseconds. */
  slowestMs = 0;
  /** The real time of the last statement that the hook `intercept` has reported. */
  lastStatementMs: number | undefined;
  private readonly clock = new VirtualClock(0);
  private leastWaitMs = 1;
  private latencyMs = 0;
  private readonly running = new Set<Promise<unknown>>();
  /** While the test holds a statement, other calls may wait for its locks. Their duration then says nothing about the store. */
  private readonly holds = { begun: 0, ended: 0 };

  constructor(
    readonly tickMs: number,
    private readonly patienceMs: number | undefined,
  ) {}

  get nowMs(): number {
    return this.clock.nowMs;
  }

  get isHolding(): boolean {
    return this.holds.begun > this.holds.ended;
  }

  /** Resolves after `ms`, or a little later. */
  sleep(ms: number): Promise<void> {
    const delayMs = Math.max(Math.ceil(ms) || 0, this.leastWaitMs);
    return new Promise((resolve) => this.clock.schedule(delayMs, resolve));
  }

  /** Keeps a statement waiting for `ms`. */
  async hold(ms: number): Promise<void> {
    this.holds.begun++;
    await this.sleep(ms);
    this.holds.ended++;
  }

  /** Makes a call of the broker, and slows time down if that call takes real time. */
  async track<Result>(call: () => Promise<Result> | Result): Promise<Result> {
    const [startMs, endedHolds] = [performance.now(), this.holds.ended];
    let takesRealTime = false;
    const probe = setImmediate(() => {
      takesRealTime = true;
    });
    const result = (async () => call())();
    this.running.add(result);
    try {
      return await result;
    } finally {
      clearImmediate(probe);
      this.running.delete(result);
      if (takesRealTime && this.holds.begun === endedHolds) this.measured(performance.now() - startMs);
    }
  }

  /** Lets time pass until `work` has ended, or until `isEnough` returns true. `name` is for the error if it hangs. */
  async until(name: string, work: Promise<unknown>, isEnough = () => false): Promise<void> {
    const { isSettled } = watched(work);
    const startMs = performance.now();
    for (await turn(); !isSettled() && !isEnough();) {
      this.checkHang(name, startMs);
      if (!this.isHolding) await atMost(this.tickMs, work);
      if (!isSettled()) await this.advance(this.tickMs, this.isHolding);
    }
  }

  /** Returns the result of `work`, and lets time pass meanwhile. */
  async finish<Result>(name: string, work: Promise<Result>): Promise<Result> {
    await this.until(name, work);
    return work;
  }

  /** Lets `ms` pass in one tick. */
  tick(ms = this.tickMs): Promise<void> {
    return this.advance(ms, true);
  }

  private async advance(ms: number, takesItsTime: boolean): Promise<void> {
    const { clock } = this;
    await turn();
    this.leastWaitMs = Math.min(ms, EXACT_MS);
    const endMs = clock.nowMs + ms;
    while ((clock.nextAtMs ?? Number.POSITIVE_INFINITY) <= endMs) {
      clock.runNext();
      await turn();
    }
    clock.advance(endMs - clock.nowMs);
    if (!takesItsTime) return;
    if (!this.isWaitUsed) return atMost(ms);
    if (this.latencyMs > 0) await atMost(Math.min(ms, this.latencyMs));
    if (this.running.size > 0 && !this.isHolding) await atMost(ms, Promise.allSettled(this.running));
  }

  private checkHang(name: string, startMs: number): void {
    const nowMs = performance.now();
    const limitMs = Math.max(CALL.leastMs, this.patienceMs ?? 0, CALL.slowestCalls * this.slowestMs);
    const isStoreBusy = this.slowestMs > 0 && nowMs - (this.lastStatementMs ?? startMs) < limitMs;
    if (nowMs - startMs <= (isStoreBusy ? CALL.busyFactor : 1) * limitMs) return;
    throw new BrokenInvariant(`progress: ${name} does not return within ${Math.round(nowMs - startMs)} ms`);
  }

  private measured(ms: number): void {
    this.slowestMs = Math.max(this.slowestMs, ms);
    this.latencyMs += this.latencyMs === 0 ? ms : SMOOTHING * (ms - this.latencyMs);
  }
}

/** Lets all promise callbacks run. */
export function turn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

/** Waits `ms` of real time, or until `work` has ended. */
export function atMost(ms: number, work?: Promise<unknown>): Promise<void> {
  return new Promise((resolve) => {
    const end = () => {
      clearTimeout(timer);
      resolve();
    };
    const timer = setTimeout(end, ms);
    work?.then(end, end);
  });
}
