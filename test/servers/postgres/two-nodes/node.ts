/** A node: the ready store and the ready transport, with their default options and without `wake`. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { setTimeout as wait } from 'node:timers/promises';
import { type ClusterReport, replicateCluster } from 'isthmus/replication';
import { httpHandler, httpPeer } from 'isthmus/replication/http';
import { openPostgresStore } from 'isthmus/replication/postgres';
import pg from 'pg';

export interface NodeSettings {
  readonly role: 'node';
  readonly cluster: string;
  readonly databaseUrl: string;
  readonly port: number;
  /** The balancer of each peer. */
  readonly peerUrls: Readonly<Record<string, string>>;
  /** Each node has its own token, so that a balancer can tell the senders apart. */
  readonly token: string;
  readonly peerTokens: Readonly<Record<string, readonly string[]>>;
}

export interface Report extends Pick<ClusterReport, 'code' | 'peer' | 'message'> {
  readonly cluster: string;
}

export type NodeCommands = Awaited<ReturnType<typeof runNode>>;

export async function runNode(settings: NodeSettings, onReport: (report: Report) => void) {
  const { cluster, token } = settings;
  const pool = new pg.Pool({ connectionString: settings.databaseUrl });
  const store = await openPostgresStore(pool);
  const stop = new AbortController();
  const peers = Object.entries(settings.peerUrls).map(([peer, url]) => [peer, httpPeer(url, { token })]);
  const replication = replicateCluster(store, Object.fromEntries(peers), {
    cluster,
    format: store.format,
    wait,
    now: Date.now,
    onError: ({ code, peer, message }) => onReport({ cluster, code, peer, message }),
    signal: stop.signal,
  });
  const server = createServer(httpHandler(replication.receive, { tokens: settings.peerTokens }));
  await once(server.listen(settings.port, '127.0.0.1'), 'listening');

  process.once('SIGTERM', async () => {
    server.close();
    stop.abort();
    await replication.done;
    await store.close();
    await pool.end();
    server.closeAllConnections();
  });
  return { status: async () => replication.status() };
}
