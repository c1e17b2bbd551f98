/** Keeps one connection beside a pool open, as LISTEN needs it, and opens a new one after each failure. */
import type pg from 'pg';
import { BackgroundTasks, Backoff, orAborted, RETRY, systemClock } from '../../platform/index.js';

export interface StandingWork {
  newClient(): pg.Client;
  /** Sets up the session of a connected client. */
  start(client: pg.Client): Promise<unknown>;
  /** Uses the client after `start`, until the signal aborts. */
  serve?(client: pg.Client, signal: AbortSignal): Promise<never>;
  onError(error: unknown): void;
}

export class StandingConnection {
  readonly #tasks = new BackgroundTasks();
  /** Resolves when the present connection leads to a former primary. */
  #outdated = Promise.withResolvers<void>();

  constructor(private readonly work: StandingWork) {
    this.#tasks.run(this.#stayConnected(this.#tasks.signal), (error) => work.onError(error));
  }

  reconnect(): void {
    this.#outdated.resolve();
  }

  close(): Promise<void> {
    return this.#tasks.stop();
  }

  async #stayConnected(signal: AbortSignal): Promise<void> {
    const backoff = new Backoff(systemClock, RETRY.connection);
    while (!signal.aborted) {
      this.#outdated = Promise.withResolvers();
      const client = this.work.newClient();
      const failed = new Promise<never>((_, reject) => client.on('error', reject));
      const ending = new AbortController();
      try {
        await orAborted(
          Promise.race([failed, this.#outdated.promise, this.#use(client, backoff, ending.signal)]),
          signal,
        );
      } catch (error) {
        if (!signal.aborted) this.work.onError(error);
      }
      ending.abort();
      void client.end().catch(() => undefined);
      await backoff.wait(signal);
    }
  }

  async #use(client: pg.Client, backoff: Backoff, signal: AbortSignal): Promise<never> {
    await client.connect();
    await this.work.start(client);
    backoff.reset();
    return this.work.serve?.(client, signal) ?? new Promise(() => undefined);
  }
}
