/** A call of the host whose result all segments need, such as the read of the layout. */
import { backoffMs } from '../../../modules/backoff.js';
import type { LoopRun } from './loop-run.js';

export interface Call<Value> {
  readonly name: string;
  /** After this time without a response, another call starts. The time doubles, so that hung calls pile up only slowly. */
  readonly patienceMs: number;
  work(): Promise<Value>;
  /** Gets each result before the callers do. */
  onValue(value: Value): void;
}

/** Callers share one call at a time. A failure is reported and retried, and a call that hangs is overtaken by the next call. */
export class SharedCall<Value> {
  /** Each waiter needs the call with its number, or a later call. */
  #waiters: { readonly number: number; readonly resolve: () => void }[] = [];
  /** The calls since the last success. */
  #open: LoopRun[] = [];
  #started = 0;
  #succeeded = 0;
  #lastStartMs = 0;

  constructor(
    private readonly run: LoopRun,
    private readonly call: Call<Value>,
  ) {}

  get failure(): string | undefined {
    return this.#open.find(({ failure }) => failure !== undefined)?.failure?.message;
  }

  /** Resolves after a call that starts from now on has succeeded. */
  fresh(): Promise<void> {
    const succeeded = new Promise<void>((resolve) => this.#waiters.push({ number: this.#started + 1, resolve }));
    this.poll();
    return succeeded;
  }

  /** Like `fresh`, but repeated requests during an outage take no memory. Returns a number for `hasServed`. */
  refresh(): number {
    const number = this.#started + 1;
    if (this.#waiters.at(-1)?.number !== number) void this.fresh();
    return number;
  }

  hasServed(number: number): boolean {
    return this.#succeeded >= number;
  }

  /** Starts the call that callers wait for, unless an earlier call should end first. Call it at each tick. */
  poll(): void {
    if (this.#waiters.length === 0) return;
    const last = this.#open.at(-1);
    if (last === undefined || this.#seemsToHang(last)) this.#start();
  }

  #seemsToHang(last: LoopRun): boolean {
    const patienceMs = backoffMs({ initialMs: this.call.patienceMs, maxMs: Infinity }, this.#open.length - 1);
    // A call that has failed is retried by its own run.
    return this.run.nowMs - this.#lastStartMs >= patienceMs && last.failure?.code !== 'callFailed';
  }

  #start(): void {
    const number = ++this.#started;
    const run = this.run.job();
    this.#open.push(run);
    this.#lastStartMs = this.run.nowMs;
    const take = (value: Value): void => {
      if (!run.isOver) this.#take(number, value);
    };
    run.start(() => run.insist(this.call.name, () => this.call.work()).then(take));
  }

  #take(number: number, value: Value): void {
    // A call that overlaps this call could still return an older value, which would look like a restore.
    for (const run of this.#open.splice(0)) run.end();
    this.#succeeded = number;
    const served = this.#waiters.filter((waiter) => waiter.number <= number);
    this.#waiters = this.#waiters.filter((waiter) => waiter.number > number);
    this.call.onValue(value);
    for (const { resolve } of served) resolve();
    this.poll();
  }
}
