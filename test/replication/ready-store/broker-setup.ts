/** The setup of `testBroker` for both ready stores. Each request passes the ready transport. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import {
  createTopic,
  deleteTopic,
  formatSourcePosition,
  parseSourcePosition,
  type Receive,
  replicateCluster,
  type SourcePosition,
  type TopicReads,
} from 'isthmus/replication';
import { httpHandler, httpPeer } from 'isthmus/replication/http';
import {
  type BrokerProcess,
  type BrokerSetup,
  type ClusterRequests,
  type DeliveredBatch,
  type OpenBroker,
  openClusterBroker,
  testBroker,
} from 'isthmus/testing';
import { it } from 'vitest';
import type { BatchCodec, ReadyStore, RetentionOptions } from '../../../src/replication/ready-store/index.js';
import { CODEC, encode, type KeyedMessage, messagesOf } from './batches.js';

type Requests = ClusterRequests<Uint8Array>;

/** Fails a statement if it throws, and delays the statement if it returns a promise. */
export type Step = () => Promise<void> | undefined;

type Store = ReadyStore<KeyedMessage>;

/** The store of one process. `close` also ends its connections. */
interface OpenStore {
  readonly store: Store;
  close(): Promise<void>;
}

/** The empty database of one cluster. */
export interface TestDatabase {
  /** Opens the store as a new process does. The store calls `step` before each statement. */
  open(codec: BatchCodec<KeyedMessage>, step: Step): Promise<OpenStore>;
  backUp(): Promise<() => Promise<void>>;
  remove(): Promise<void> | void;
}

const MS_PER_SEED = 120_000;

/** Runs `gateSeeds`, unless ISTHMUS_STORE_SEEDS names a range such as `1-100`. */
export function testReadyStore(newDatabase: () => TestDatabase, gateSeeds: readonly number[]): void {
  const range = process.env.ISTHMUS_STORE_SEEDS;
  const seeds = range === undefined ? gateSeeds : seedsIn(range);
  const timeout = (seeds.length + 2) * MS_PER_SEED;
  testBroker(
    (cluster) => setupOn(cluster, newDatabase()),
    (title, run) => it(title, run, timeout),
    { seeds },
  );
}

function seedsIn(range: string): number[] {
  const [first = 1, last = first] = range.split('-').map(Number);
  return Array.from({ length: last - first + 1 }, (_, i) => first + i);
}

function setupOn(cluster: string, database: TestDatabase): BrokerSetup<Requests> {
  let step: Step = () => undefined;
  let decodeStep: () => void = () => undefined;
  const codec: BatchCodec<KeyedMessage> = {
    encode,
    decode(batch) {
      decodeStep();
      return CODEC.decode(batch);
    },
  };
  return {
    async open(process) {
      const open = () => database.open(codec, () => step());
      return openBroker(cluster, await open(), await open(), process);
    },
    intercept(given) {
      step = given;
    },
    interceptDecode(given) {
      decodeStep = given;
    },
    backUp: () => database.backUp(),
    teardown: () => database.remove(),
  };
}

async function openBroker(
  cluster: string,
  first: OpenStore,
  second: OpenStore,
  { peers, wait, onError, signal }: BrokerProcess<Requests>,
): Promise<OpenBroker<Requests>> {
  const { store } = first;
  const senders = Object.fromEntries([...peers].map(([name, peer]) => [name, { send: peer.receive }]));
  const options = { cluster, format: store.format, wait, now: Date.now, onError, signal, maxReplicaLagMs: 0 };
  const replication = replicateCluster(store, senders, options);
  const transport = await startTransport(replication.receive, [...peers.keys()]);
  const deleteConsumed = (topic: string, keptFor: RetentionOptions['replication']) =>
    store.deleteOldBatches({
      topic,
      replication: keptFor,
      keepMs: 0,
      consumedUpTo: ({ name }, segmentId) => cursorOf(store.topic(name), segmentId),
    });

  const broker = await openClusterBroker({
    replication,
    store,
    secondStore: second.store,
    reader: { cluster, format: store.format, messagesOf },
    createTopic: (topic) => createTopic(store, topic),
    deleteTopic: (topic) => deleteTopic(store, topic),
    produce: (topic, messages) => store.append(topic, [encode(messages)]),
    consume: (topic) => consume(store, topic),
    prune: (topic) => deleteConsumed(topic, replication),
    expire: (topic) => deleteConsumed(topic, 'none'),
    async close() {
      await transport.close();
      await replication.done;
      await Promise.all([first.close(), second.close()]);
    },
  });
  return { ...broker, requests: { receive: transport.send } };
}

/** Serves `receive` on a free port. `send` calls that port with the token of the sender. */
async function startTransport(receive: Receive<Uint8Array>, senders: readonly string[]) {
  const tokenOf = (sender: string) => `the-token-of-${sender}-in-this-test`;
  const tokens = Object.fromEntries(senders.map((sender) => [sender, tokenOf(sender)]));
  const server = createServer(httpHandler(receive, { tokens }));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const clients = new Map(senders.map((sender) => [sender, httpPeer(url, { token: tokenOf(sender) })]));

  const send: Receive<Uint8Array> = async (request) => {
    const client = clients.get(request.from);
    if (client === undefined) throw new Error(`${request.from} is no peer`);
    return client.send(request);
  };
  async function close(): Promise<void> {
    server.close().closeAllConnections();
    await once(server, 'close');
  }
  return { send, close };
}

const cursorKey = (segmentId: number) => `consumer/${segmentId}`;

async function cursorOf(topic: TopicReads<Uint8Array>, segmentId: number): Promise<SourcePosition | undefined> {
  const text = await topic.get(cursorKey(segmentId));
  return text ? parseSourcePosition(text) : undefined;
}

/** Under the lock, all segments are from the same moment. A layout lists parents before their children. */
function consume(store: Store, name: string): Promise<DeliveredBatch[]> {
  return store.transaction(name, async (topic) => {
    const delivered: DeliveredBatch[] = [];
    for (const segmentId of (await topic.facts())?.layout?.segments.keys() ?? [0]) {
      let after = await cursorOf(topic, segmentId);
      for (;;) {
        const { batches } = await topic.read(segmentId, after, { maxBatches: 1_000, maxBytes: 2 ** 20 });
        after = batches.at(-1)?.position;
        if (after === undefined) break;
        delivered.push(...batches.map(({ data }) => ({ segmentId, messages: messagesOf(data) })));
        await topic.put(cursorKey(segmentId), formatSourcePosition(after));
      }
    }
    return delivered;
  });
}
