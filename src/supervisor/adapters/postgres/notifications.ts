/**
 * Notifies the other processes of changed records, with LISTEN and NOTIFY on a connection of its own. Notifications are sent
 * after the commit, because PostgreSQL commits all transactions that contain one in turn. Polling makes up for lost ones.
 */

import { randomUUID } from 'node:crypto';
import type { Client } from 'pg';
import { BackgroundTasks, Backoff, Notifier, orAborted, RETRY, systemClock } from '../../../platform/index.js';

/** The shortest time between two notifications of a process, in milliseconds. Changes in between are sent together. */
const PAUSE_MS = 5;

export class Notifications {
  /** Marks the notifications of this process, which it ignores. */
  private readonly sender = `${randomUUID()} `;
  private readonly watchers: ((key: string) => void)[] = [];
  private readonly unsent = new Set<string>();
  private readonly happened = new Notifier();
  private readonly tasks = new BackgroundTasks();
  /** Resolves when the present connection leads to a former primary. */
  private outdated = Promise.withResolvers<void>();

  /** `channel` must consist of letters, digits and underscores. */
  constructor(
    private readonly newClient: () => Client,
    private readonly channel: string,
    private readonly onError: (error: unknown) => void,
  ) {
    this.tasks.run(this.stayConnected(this.tasks.signal), onError);
  }

  watch(wake: (key: string) => void): void {
    this.watchers.push(wake);
  }

  send(keys: readonly string[]): void {
    for (const key of keys) this.unsent.add(key);
    this.happened.wake();
  }

  reconnect(): void {
    this.outdated.resolve();
  }

  close(): Promise<void> {
    return this.tasks.stop();
  }

  private async stayConnected(signal: AbortSignal): Promise<void> {
    const backoff = new Backoff(systemClock, RETRY.connection);
    while (!signal.aborted) {
      this.outdated = Promise.withResolvers();
      const client = this.newClient();
      const failed = new Promise<never>((_, reject) => client.on('error', reject));
      const ending = new AbortController();
      try {
        await orAborted(
          Promise.race([failed, this.outdated.promise, this.serve(client, backoff, ending.signal)]),
          signal,
        );
      } catch (error) {
        if (!signal.aborted) this.onError(error);
      }
      ending.abort();
      void client.end().catch(() => undefined);
      await backoff.wait(signal);
    }
  }

  private async serve(client: Client, backoff: Backoff, signal: AbortSignal): Promise<never> {
    client.on('notification', ({ payload = '' }) => {
      if (payload.startsWith(this.sender)) return;
      for (const wake of this.watchers) wake(payload.slice(this.sender.length));
    });
    await client.connect();
    await client.query(`LISTEN "${this.channel}"`);
    backoff.reset();
    for (;;) {
      while (this.unsent.size === 0) await this.happened.changed(signal);
      const keys = [...this.unsent];
      this.unsent.clear();
      await client.query('SELECT pg_notify($1, $2 || key) FROM unnest($3::text[]) AS key', [
        this.channel,
        this.sender,
        keys,
      ]);
      await systemClock.sleep(PAUSE_MS, signal);
    }
  }
}
