/** The process of a broker. Its store and its transport are the code of the manual. */
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { json } from 'node:stream/consumers';
import { setTimeout as wait } from 'node:timers/promises';
import { createLayout } from 'isthmus';
import {
  type ClusterReplication,
  type ClusterReport,
  type ClusterStore,
  createReceiver,
  type Peer,
  type Receive,
  replicateCluster,
  type TopicReads,
} from 'isthmus/replication';
import { type Layout, type ReplicationDestination, replicateTopic, type TopicReplication } from 'isthmus/send-queue';
import pg from 'pg';
import { destinationOf, LOOP_FORMAT, PLAIN_FORMAT, sourceOf } from '../../../replication/cluster/topic-ports.js';
import { post } from './post.js';

export interface BrokerSettings {
  readonly cluster: string;
  readonly databaseUrl: string;
  readonly port: number;
  readonly peerUrls: Readonly<Record<string, string>>;
  /** The creation time in the layout of each topic. Without it, the topics have no layout. */
  readonly layoutCreatedAtMs?: number | undefined;
  /** With true, the broker sends with `replicateTopic` until its change-over. */
  readonly hasLoops: boolean;
}

export interface Report extends Pick<ClusterReport, 'code' | 'peer' | 'message'> {
  readonly cluster: string;
}

interface Manual {
  postgresStore(pool: pg.Pool): ClusterStore<string>;
  produce(pool: pg.Pool, name: string, data: string): Promise<unknown>;
  peerAt(url: string): Peer<string>;
  answer(receive: Receive<string>, caller: string, input: IncomingMessage, output: ServerResponse): Promise<void>;
}

export async function runBroker(manual: Manual, settings: BrokerSettings): Promise<void> {
  const { cluster, layoutCreatedAtMs } = settings;
  const timeouts = { connectionTimeoutMillis: 30_000, query_timeout: 30_000 };
  const pool = new pg.Pool({ connectionString: settings.databaseUrl, ...timeouts });
  // The failover breaks idle connections.
  pool.on('error', () => undefined);
  const layout = createLayout({ buckets: 1, nowMs: layoutCreatedAtMs ?? 0 });
  const plainStore = manual.postgresStore(pool);
  const store = layoutCreatedAtMs === undefined ? plainStore : withLayout(plainStore, layout);
  const peerUrls = Object.entries(settings.peerUrls);
  const onError = ({ code, peer, message }: ClusterReport) => process.send?.({ cluster, code, peer, message });

  const receiver = createReceiver(store, { cluster, now: Date.now });
  const loops = new Map<string, TopicReplication[]>();
  const stopLoops = new AbortController();
  let replication: ClusterReplication<string> | undefined;

  function startLoop(topic: string, peer: string, url: string): TopicReplication {
    const destination: ReplicationDestination<string> = {
      describe: (request) => post(`${url}/describe`, [topic, cluster, request]),
      store: (request) => post(`${url}/store`, [topic, cluster, request]),
    };
    return replicateTopic(sourceOf({ store, cluster, topic, layout }, peer), destination, {
      destinationCluster: peer,
      format: LOOP_FORMAT,
      wait,
      onError: (report) => onError(Object.assign(report, { peer })),
      signal: stopLoops.signal,
      // With the defaults, the loops of 1,000 topics would need more than the machine.
      pollMs: 60_000,
      checkEveryMs: 60_000,
    });
  }

  /** It does not wait for the calls of the loops, so their requests can arrive after those of the new replication. */
  function changeOver(): void {
    stopLoops.abort();
    loops.clear();
    const peers = Object.fromEntries(peerUrls.map(([peer, url]) => [peer, manual.peerAt(`${url}/from/${cluster}`)]));
    replication = replicateCluster(store, peers, { cluster, format: PLAIN_FORMAT, wait, now: Date.now, onError });
  }

  const oldReceiver = (topic: string, from: string) => destinationOf({ store, cluster, topic, layout }, from);
  const calls: Record<string, (...args: never[]) => unknown> = {
    async '/produce'(topic: string, data: string) {
      await manual.produce(pool, topic, data);
      replication?.wake(topic);
      for (const loop of loops.get(topic) ?? []) loop.wake(0);
    },
    '/describe': (topic: string, from: string, request) => oldReceiver(topic, from).describe(request),
    '/store': (topic: string, from: string, request) => oldReceiver(topic, from).store(request),
    '/changeOver': changeOver,
    '/untilAllCopied': () => replication?.untilAllCopied(),
    '/status': () => replication?.status(),
  };

  async function serve(input: IncomingMessage, output: ServerResponse): Promise<void> {
    const caller = input.url?.match(/^\/from\/(.+)/)?.[1];
    if (caller !== undefined) return manual.answer(replication?.receive ?? receiver, caller, input, output);
    try {
      const call = calls[input.url ?? ''];
      if (call === undefined) throw new Error(`there is no call ${input.url}`);
      output.end(JSON.stringify((await call(...((await json(input)) as never[]))) ?? null));
    } catch (error) {
      output.writeHead(500).end(String(error));
    }
  }

  if (settings.hasLoops) {
    for (const topic of await store.listTopics()) {
      const ofTopic = peerUrls.map(([peer, url]) => startLoop(topic, peer, url));
      loops.set(topic, ofTopic);
    }
  } else {
    changeOver();
  }
  process.once('disconnect', () => process.exit(1));
  createServer(serve).listen({ port: settings.port, host: '127.0.0.1', backlog: 4_096 }, () => process.send?.('ready'));
}

/** After a change-over, `facts` must return the layout that the loops have had. */
function withLayout(store: ClusterStore<string>, layout: Layout): ClusterStore<string> {
  const adapt = <Rows extends TopicReads<string>>(rows: Rows): Rows => ({
    ...rows,
    facts: () => rows.facts().then((facts) => facts && { ...facts, layout }),
  });
  return {
    ...store,
    topic: (name) => adapt(store.topic(name)),
    transaction: (name, work) => store.transaction(name, (rows) => work(adapt(rows))),
  };
}
