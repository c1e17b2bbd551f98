/** Gives reports to the user's `onError`. */
import { messageOf } from '../../modules/errors.js';
import { type Facts, Repetitions, reportOf } from './decide/reports.js';
import type { KafkaReport } from './types.js';

export class Reporter {
  readonly #repetitions = new Repetitions();
  #thrown: { readonly error: unknown } | undefined;

  /** If `onError` throws, the reporter closes the topic, because a background task has no caller that could get the error. */
  constructor(
    private readonly topic: string,
    private readonly onError: (report: KafkaReport) => void,
    private readonly closing: AbortController,
    /** Also gets the reports that are held back as repetitions. */
    private readonly onEach?: (report: KafkaReport) => void,
  ) {}

  pass(report: KafkaReport | undefined): void {
    if (report === undefined || this.closing.signal.aborted) return;
    this.onEach?.(report);
    try {
      if (this.#repetitions.admit(report, performance.now())) this.onError(report);
    } catch (error) {
      this.fail(error);
    }
  }

  /** Closes the topic, and keeps the error for the caller. */
  fail(error: unknown): void {
    this.#thrown = { error };
    this.closing.abort();
  }

  report(problem: string, facts: Facts): void {
    this.pass(reportOf(this.topic, problem, facts));
  }

  failure(cause: unknown, partition?: number): void {
    this.report(`retrying after a failure: ${messageOf(cause)}`, { code: 'callFailed', partition, cause });
  }

  /** Throws the error that has closed the topic, if there is one. */
  rethrow(): void {
    if (this.#thrown !== undefined) throw this.#thrown.error;
  }
}
