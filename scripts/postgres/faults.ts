/** Faults around a PostgreSQL server of the tests. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import pg from 'pg';

export interface Relay {
  readonly url: string;
  /** Passes so many more bytes to the server, and resolves. From then on it passes nothing and closes nothing, like a lost host. */
  vanishAfter(bytes: number): Promise<void>;
  /** Breaks the connection in place of the response to the next commit of a destination that has changed a window. */
  loseCommitResponse(): Promise<void>;
  /** New connections go to this server, and open connections stay, as after a change in DNS. */
  moveTo(url: string): void;
  close(): void;
}

export async function startRelay(url: string): Promise<Relay> {
  let target = new URL(url);
  const sockets: Socket[] = [];
  let bytesLeft = Number.POSITIVE_INFINITY;
  let onVanished: (() => void) | undefined;
  let onLost: (() => void) | undefined;
  const listener = createServer({ noDelay: true }, (client) => {
    sockets.push(client.on('error', () => undefined));
    if (bytesLeft <= 0) return;
    const server = connect({ host: target.hostname, port: Number(target.port), noDelay: true });
    sockets.push(server.on('error', () => undefined));
    client.on('close', () => bytesLeft > 0 && server.destroy());
    server.on('close', () => bytesLeft > 0 && client.end());
    client.on('data', (bytes: Buffer) => {
      if (bytesLeft <= 0) return;
      server.write(bytes.subarray(0, bytesLeft));
      bytesLeft -= bytes.length;
      if (bytesLeft <= 0) onVanished?.();
    });
    server.on('data', (bytes: Buffer) => {
      if (onLost !== undefined && bytes.includes('CLOSE CURSOR\0') && bytes.includes('COMMIT\0')) {
        client.destroy();
        onLost();
        onLost = undefined;
      } else if (bytesLeft > 0) client.write(bytes);
    });
  });
  await once(listener.listen(0, '127.0.0.1'), 'listening');
  const own = new URL(url);
  own.port = `${(listener.address() as AddressInfo).port}`;
  return {
    url: own.href,
    vanishAfter: (bytes) =>
      new Promise((resolve) => {
        bytesLeft = bytes;
        onVanished = resolve;
      }),
    loseCommitResponse: () =>
      new Promise((resolve) => {
        onLost = resolve;
      }),
    moveTo: (next) => {
      target = new URL(next);
    },
    close: () => {
      listener.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

/** Takes the lock of CREATE INDEX on a table. The returned function releases it. */
export async function holdLock(url: string, table: string): Promise<() => Promise<void>> {
  const client = new pg.Client(url);
  await client.connect();
  await client.query(`BEGIN; LOCK ${pg.escapeIdentifier(table)} IN SHARE MODE`);
  return () => client.end();
}

/** Counts the other connections to a database, and those of them that wait for a lock. */
export async function countBackends(url: string): Promise<{ readonly all: number; readonly waiting: number }> {
  const client = new pg.Client(url);
  await client.connect();
  const text = `SELECT count(*)::int AS all, (count(*) FILTER (WHERE wait_event_type = 'Lock'))::int AS waiting
    FROM pg_stat_activity WHERE datname = current_database() AND backend_type = 'client backend' AND pid <> pg_backend_pid()`;
  const { rows } = await client.query(text).finally(() => client.end());
  return rows[0];
}
