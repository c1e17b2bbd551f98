/**
 * Notifies the other processes of changed records, with LISTEN and NOTIFY on a connection of its own. Notifications are sent
 * after the commit, because PostgreSQL commits all transactions that contain one in turn. Polling makes up for lost ones.
 */

import { randomUUID } from 'node:crypto';
import type { Client } from 'pg';
import { Notifier, systemClock } from '../../../platform/index.js';
import { StandingConnection } from '../../../platform/postgres/index.js';

/** The shortest time between two notifications of a process, in milliseconds. Changes in between are sent together. */
const PAUSE_MS = 5;

export class Notifications {
  /** Marks the notifications of this process, which it ignores. */
  private readonly sender = `${randomUUID()} `;
  private readonly watchers: ((key: string) => void)[] = [];
  private readonly unsent = new Set<string>();
  private readonly happened = new Notifier();
  private readonly connection: StandingConnection;

  /** `channel` must consist of letters, digits and underscores. */
  constructor(
    newClient: () => Client,
    private readonly channel: string,
    onError: (error: unknown) => void,
  ) {
    this.connection = new StandingConnection({
      newClient,
      start: (client) => this.listen(client),
      serve: (client, signal) => this.sendAll(client, signal),
      onError,
    });
  }

  watch(wake: (key: string) => void): void {
    this.watchers.push(wake);
  }

  send(keys: readonly string[]): void {
    for (const key of keys) this.unsent.add(key);
    this.happened.wake();
  }

  reconnect(): void {
    this.connection.reconnect();
  }

  close(): Promise<void> {
    return this.connection.close();
  }

  private listen(client: Client): Promise<unknown> {
    client.on('notification', ({ payload = '' }) => {
      if (payload.startsWith(this.sender)) return;
      for (const wake of this.watchers) wake(payload.slice(this.sender.length));
    });
    return client.query(`LISTEN "${this.channel}"`);
  }

  private async sendAll(client: Client, signal: AbortSignal): Promise<never> {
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
