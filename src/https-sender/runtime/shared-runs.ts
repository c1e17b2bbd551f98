/**
 * Coalesces concurrent requests for a slow job into one run. A caller never joins a run that is already in progress, because its
 * result could be stale.
 */
import { messageOf } from '../../modules/errors.js';
import { ConcurrencyLimit } from '../../platform/index.js';
import type { Clock } from '../../platform/ports/index.js';

export type RunResult<Answer> =
  | { readonly type: 'answer'; readonly answer: Answer }
  /** The job was throttled, because its previous run began too recently. */
  | { readonly type: 'paced'; readonly retryAfterMs: number }
  | { readonly type: 'failed'; readonly reason: string };

export interface RunLimits {
  /**
   * The minimum interval between two starts of the same job, in milliseconds. A job may restart sooner if its previous run
   * failed, or if it was requested again during that run.
   */
  readonly paceMs: number;
  /** The maximum number of jobs that run concurrently. */
  readonly maxRunning: number;
}

interface Subject<Answer> {
  isRunning: boolean;
  startedMs: number;
  waiting: ((result: RunResult<Answer>) => void)[];
}

export class SharedRuns<Answer> {
  private readonly subjects = new Map<string, Subject<Answer>>();
  private readonly limit: ConcurrencyLimit;

  constructor(
    private readonly limits: RunLimits,
    private readonly clock: Clock,
    private readonly work: (subject: string) => Promise<Answer>,
  ) {
    this.limit = new ConcurrencyLimit(Math.min(limits.maxRunning, Number.MAX_SAFE_INTEGER));
  }

  /** Returns the result of the next run of the job `name`, never of a run that is already in progress. Never rejects. */
  async ask(name: string): Promise<RunResult<Answer>> {
    const subject = this.subjects.get(name) ?? { isRunning: false, startedMs: Number.NEGATIVE_INFINITY, waiting: [] };
    this.subjects.set(name, subject);
    const retryAfterMs = subject.startedMs + this.limits.paceMs - this.clock.now();
    const isIdle = !subject.isRunning && subject.waiting.length === 0;
    if (isIdle && retryAfterMs > 0) return { type: 'paced', retryAfterMs };
    if (isIdle) this.enqueue(name, subject);
    return new Promise((resolve) => subject.waiting.push(resolve));
  }

  private enqueue(name: string, subject: Subject<Answer>): void {
    void this.limit.run(() => this.run(name, subject));
  }

  private async run(name: string, subject: Subject<Answer>): Promise<void> {
    const callers = subject.waiting;
    Object.assign(subject, { isRunning: true, startedMs: this.clock.now(), waiting: [] });
    let result: RunResult<Answer>;
    try {
      result = { type: 'answer', answer: await this.work(name) };
    } catch (error) {
      result = { type: 'failed', reason: messageOf(error) };
      subject.startedMs = Number.NEGATIVE_INFINITY;
    }
    subject.isRunning = false;
    if (subject.waiting.length > 0) this.enqueue(name, subject);
    for (const tell of callers) tell(result);
  }
}
