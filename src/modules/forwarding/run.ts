/**
 * The time, the waits and the end of one `forwardLog`. After the end, no wait resolves, so each task stops where it is. Time passes in
 * short ticks, because a long timer would keep the host's process alive after the end.
 */
import { messageOf, show } from '../errors.js';
import { refuse } from './batch.js';

export const TICK_MS = 100;
const MAX_BACKOFF_MS = 5_000;
/** A call without an answer is reported after this time, and again after each such time. Only the host can cancel it. */
const OVERDUE_MS = 60_000;

interface Host {
  readonly wait: (ms: number) => Promise<unknown>;
  readonly onError: (error: Error) => void;
  readonly signal?: { readonly aborted: boolean } | undefined;
}

type Aborted = { readonly type: 'aborted' };

export class Run<Result> {
  readonly result: Promise<Result | Aborted>;
  #nowMs = 0;
  #hasEnded = false;
  #settle: (result: Result | Aborted | Promise<never>) => void = () => undefined;
  readonly #sleepers = new Set<{ readonly untilMs: number; readonly wake: () => void }>();
  readonly #calls = new Set<{ readonly name: string; readonly sinceMs: number }>();

  constructor(
    private readonly source: string,
    private readonly options: Host,
  ) {
    this.result = new Promise((resolve) => {
      this.#settle = resolve;
    });
    this.start(() => this.#tick());
  }

  get isOver(): boolean {
    return this.#hasEnded || this.options.signal?.aborted === true;
  }

  /** Starts a task. If it throws, the run rejects. */
  start(task: () => Promise<unknown>): void {
    task().catch((error: unknown) => {
      // A `wait` of the host may reject when its signal aborts.
      this.#settle(this.isOver ? { type: 'aborted' } : Promise.reject(error));
      this.#hasEnded = true;
    });
  }

  end(result: Result | Aborted, problem?: string): void {
    if (problem !== undefined) this.report(problem);
    this.#hasEnded = true;
    this.#settle(result);
  }

  report(problem: string, failure?: { readonly cause: unknown }): void {
    const text = `forwarding ${show(this.source)}: ${problem}${failure ? `: ${messageOf(failure.cause)}` : ''}`;
    if (!this.isOver) this.options.onError(new Error(text, failure));
  }

  /** Calls the host, and returns a failure as a value. */
  call<Value>(name: string, work: () => Value | Promise<Value>): Promise<{ value: Value } | { cause: unknown }> {
    return new Promise((resolve) => {
      if (this.isOver) return;
      const call = { name, sinceMs: this.#nowMs };
      const done = (outcome: { value: Value } | { cause: unknown }) => {
        this.#calls.delete(call);
        if (!this.isOver) resolve(outcome);
      };
      this.#calls.add(call);
      try {
        Promise.resolve(work()).then(
          (value) => done({ value }),
          (cause: unknown) => done({ cause }),
        );
      } catch (cause) {
        done({ cause });
      }
    });
  }

  /** Calls the host until it succeeds. */
  async insist<Value>(name: string, work: () => Value | Promise<Value>): Promise<Value> {
    for (let failures = 1; ; failures++) {
      const outcome = await this.call(name, work);
      if ('value' in outcome) return outcome.value;
      this.report(`${name} has failed`, outcome);
      await this.backOff(failures);
    }
  }

  backOff(failures: number): Promise<void> {
    return this.sleep(Math.min(MAX_BACKOFF_MS, TICK_MS * 2 ** (failures - 1)));
  }

  sleep(ms: number): Promise<void> {
    return new Promise((wake) => this.#sleepers.add({ untilMs: this.#nowMs + ms, wake }));
  }

  async #tick(): Promise<void> {
    const { wait } = this.options;
    while (!this.isOver) {
      for (const sleeper of this.#sleepers) {
        if (sleeper.untilMs > this.#nowMs) continue;
        this.#sleepers.delete(sleeper);
        sleeper.wake();
      }
      const [oldest] = this.#calls;
      const waitedMs = this.#nowMs - (oldest?.sinceMs ?? this.#nowMs);
      if (waitedMs > 0 && waitedMs % OVERDUE_MS === 0)
        this.report(`${oldest?.name} has not answered for ${waitedMs / 1000} s`);
      const waiting = wait(TICK_MS);
      if (typeof waiting?.then !== 'function') refuse('the result of options.wait', waiting, 'must be a promise');
      await waiting;
      this.#nowMs += TICK_MS;
    }
    this.end({ type: 'aborted' });
  }
}
