import { ABORTED, sharedAbortController } from './with-signals.js';

/** The tasks that an object runs in the background until it is stopped. */
export class BackgroundTasks {
  private readonly stopping = sharedAbortController();
  private readonly running = new Set<Promise<void>>();
  /** Aborts when `stop` is called, to cancel all background tasks. */
  readonly signal: AbortSignal = this.stopping.signal;

  /** Runs a background task, and passes its error to `failed`. Errors caused by `stop` are ignored. */
  run(task: Promise<void>, failed: (error: unknown) => void): void {
    const caught = task
      .catch((error: unknown) => {
        if (!this.signal.aborted) failed(error);
      })
      .finally(() => this.running.delete(caught));
    this.running.add(caught);
  }

  /** Aborts the signal, and waits until all tasks have ended. */
  async stop(): Promise<void> {
    this.stopping.abort(ABORTED);
    while (this.running.size > 0) await Promise.all(this.running);
  }
}
