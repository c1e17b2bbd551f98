/** The process of a cluster: a ready store, the ready transport and `replicateCluster`, all with their defaults and without `wake`. */
import { createServer } from 'node:http';
import { setTimeout as wait } from 'node:timers/promises';
import { type ClusterReplication, type ClusterReport, replicateCluster } from 'isthmus/replication';
import { httpHandler, httpPeer } from 'isthmus/replication/http';
import { openPostgresStore } from 'isthmus/replication/postgres';
import { openSqliteStore } from 'isthmus/replication/sqlite';
import pg from 'pg';
import { LOOPBACK, listen } from '../race/loopback.js';
import { until } from '../race/until.js';

export type Place = { readonly url: string } | { readonly file: string };

export interface Link {
  readonly peer: string;
  readonly port: number;
}

export interface NodeCommands {
  listen(): Promise<number>;
  open(place: Place): Promise<void>;
  /** Without a link, the replication has no peer. */
  start(cluster: string, link?: Link): Promise<void>;
  /** Resolves when this cluster has stored so many copies. */
  untilStored(copies: number): Promise<void>;
  /** Stops the replication, and closes the store. */
  close(): Promise<void>;
}

export interface Call {
  readonly name: keyof NodeCommands;
  readonly values: readonly unknown[];
}

const TOKEN = 'the-token-of-both-clusters-in-the-race';
const server = createServer();
let opened: Awaited<ReturnType<typeof openStore>> | undefined;
let running: { readonly replication: ClusterReplication<Uint8Array>; readonly stop: AbortController } | undefined;

async function openStore(place: Place) {
  if ('file' in place) return { store: await openSqliteStore(place.file), pool: undefined };
  const pool = new pg.Pool({ connectionString: place.url });
  return { store: await openPostgresStore(pool), pool };
}

const commands: NodeCommands = {
  listen: () => listen(server),
  async open(place) {
    opened = await openStore(place);
  },
  async start(cluster, link) {
    if (opened === undefined) throw new Error('expected `open` before `start`');
    const { store } = opened;
    const stop = new AbortController();
    const onError = ({ code, message }: ClusterReport) => console.error(`${cluster} reports ${code}: ${message}`);
    const peers = link ? { [link.peer]: httpPeer(`http://${LOOPBACK}:${link.port}`, { token: TOKEN }) } : {};
    const options = { cluster, format: store.format, wait, now: Date.now, onError, signal: stop.signal };
    const replication = replicateCluster(store, peers, options);
    if (link) server.on('request', httpHandler(replication.receive, { tokens: { [link.peer]: TOKEN } }));
    running = { replication, stop };
  },
  untilStored: (copies) =>
    until('the cluster has the copies', () => (running?.replication.status().senders[0]?.storedCopies ?? 0) >= copies),
  async close() {
    running?.stop.abort();
    await running?.replication.done;
    server.removeAllListeners('request').closeAllConnections();
    await opened?.store.close();
    await opened?.pool?.end();
  },
};

// A command that fails ends the process, which prints the error.
process.on('message', async ({ name, values }: Call) => {
  process.send?.({ result: await Reflect.apply(commands[name], commands, values) });
});
process.on('SIGTERM', () => process.exit()).on('disconnect', () => process.exit());
