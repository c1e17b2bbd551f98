/** Presents a broker on `replicateCluster` to `testBroker`. The replication itself gives the backlog, and changes the layouts. */
import {
  checkFunction,
  checkInteger,
  checkList,
  checkObject,
  IsthmusError,
  refuseArgument,
  show,
} from '../../modules/errors.js';
import { type Shape, shapeOf } from '../../modules/join-lattice/index.js';
import { siblingBoundaries } from '../../modules/merge-rule/index.js';
import { equalBoundaries } from '../../modules/ring/index.js';
import {
  type ClusterReplication,
  type ClusterStore,
  type MessageHashes,
  type ReaderOptions,
  type Receive,
  readTopic,
} from '../../replication/index.js';
import { layoutOf, readFacts } from '../../replication/internal.js';
import type { BrokerMessage, BrokerRegions, ConsumedBatch, OpenBroker } from './setup.js';

/** The topic on which the test changes layouts, and which it never deletes. */
const MAIN_TOPIC = 'orders';

/** The one request between the clusters of a broker on `replicateCluster`. */
export interface ClusterRequests<Data> {
  readonly receive: Receive<Data>;
}

/** One stored batch of a `ClusterBroker`, as its consumer gets it. */
export interface DeliveredBatch {
  /** Default 0. */
  readonly segmentId?: number | undefined;
  readonly messages: readonly BrokerMessage[];
}

/** What the test needs to call `readTopic`: the `cluster` and the `format` that `replicateCluster` has got, and a way to open a batch. */
export interface ClusterReader<Data> extends ReaderOptions<Data, MessageHashes> {
  /** The messages of a batch, in their order. */
  messagesOf(batch: Data): readonly BrokerMessage[];
}

/** A running broker on `replicateCluster`. Each function may return a promise, and need not call `wake`. */
export interface ClusterBroker<Data> {
  readonly replication: ClusterReplication<Data>;
  /** The store that `replication` has. */
  readonly store: ClusterStore<Data>;
  /** The same store, opened again as a second process would open it. Leave it out if only one process at a time uses your store. */
  readonly secondStore?: ClusterStore<Data> | undefined;
  /** For a store with `keepsTags`. With it, a consumer moves among the clusters. */
  readonly reader?: ClusterReader<Data> | undefined;
  /** Does nothing if the topic exists, because a peer may have created it. */
  createTopic(topic: string): unknown;
  /** Deletes the topic on this cluster. Leave it out if your broker never deletes a topic. */
  deleteTopic?(topic: string): unknown;
  /** As `produce` of an `OpenBroker`. */
  produce(topic: string, messages: readonly BrokerMessage[]): unknown;
  /** Returns and acknowledges the next batches of a topic that exists. */
  consume(topic: string): Promise<readonly DeliveredBatch[]> | readonly DeliveredBatch[];
  /** Deletes what is consumed, as far as `pruneSegments` and `deletableUpTo` allow it. */
  prune?(topic: string): unknown;
  /** Deletes the batches that `consume` has returned, whether or not the peers have them. */
  expire?(topic: string): unknown;
  /** Releases files, connections and locks, after the signal has aborted. */
  close?(): unknown;
}

/** Returns what `open` of a `BrokerSetup` must return, for a broker on `replicateCluster`. Rejects with `invalidArgument`. */
export async function openClusterBroker<Data>(broker: ClusterBroker<Data>): Promise<OpenBroker<ClusterRequests<Data>>> {
  checkClusterBroker(broker);
  const { replication, store } = broker;
  const waking = async (topic: string, change: unknown): Promise<void> => {
    await change;
    replication.wake(topic);
  };
  const create = (topic: string) => waking(topic, broker.createTopic(topic));
  const produce = (topic: string, messages: readonly BrokerMessage[]) => waking(topic, broker.produce(topic, messages));
  const inEachTopic = (hook: 'prune' | 'expire') => async () => {
    for (const topic of await store.listTopics()) await broker[hook]?.(topic);
  };

  await create(MAIN_TOPIC);
  const { createsOnPeers, canReshape } = await store.transaction(MAIN_TOPIC, async (topic) => ({
    createsOnPeers: topic.createTopic !== undefined,
    canReshape: topic.saveLayout !== undefined && (await readFacts(topic)).layout !== undefined,
  }));
  return {
    requests: { receive: replication.receive },
    produce: (messages) => produce(MAIN_TOPIC, messages),
    consume: () => consume(broker, MAIN_TOPIC),
    backlog: () => backlogOf(replication),
    ...(canReshape && { reshape: (shape: Shape) => askForShape(broker, shape) }),
    ...(broker.prune && { prune: inEachTopic('prune') }),
    ...(broker.expire && { expire: inEachTopic('expire') }),
    topics: {
      createsOnPeers,
      create,
      ...(broker.deleteTopic && { delete: (topic: string) => waking(topic, broker.deleteTopic?.(topic)) }),
      produce,
      consume: (topic) => consume(broker, topic),
    },
    stores: { topic: MAIN_TOPIC, first: store, second: broker.secondStore },
    ...(store.keepsTags === true && { regions: regionsOf(broker) }),
    close: () => broker.close?.(),
  };
}

function regionsOf<Data>({ replication, store, reader }: ClusterBroker<Data>): BrokerRegions {
  return {
    sendCopiesOf: (origin, options) => replication.sendCopiesOf(origin, options),
    readPage:
      reader &&
      (async (token, maxBatches) => {
        const { cluster, format } = reader;
        const page = await readTopic(store, MAIN_TOPIC, { cluster, format, token, maxBatches });
        return { ...page, messages: page.batches.flatMap((batch) => reader.messagesOf(batch)) };
      }),
  };
}

function checkClusterBroker<Data>(broker: ClusterBroker<Data>): void {
  checkObject('the broker', broker);
  for (const name of ['replication', 'store'] as const) checkObject(`\`${name}\` of the broker`, broker[name]);
  if (broker.secondStore !== undefined) checkObject('`secondStore` of the broker', broker.secondStore);
  if (broker.reader !== undefined) checkReader(broker.reader);
  const { changes, topicsAtOnce, keepsTags = false } = broker.store;
  if (typeof keepsTags !== 'boolean') refuseArgument('`keepsTags` of the store', keepsTags, 'true or false');
  if (changes !== undefined) checkFunction('`changes` of the store', changes);
  if (topicsAtOnce !== undefined) checkInteger('`topicsAtOnce` of the store', topicsAtOnce, 1);
  for (const name of ['createTopic', 'produce', 'consume'] as const) {
    checkFunction(`\`${name}\` of the broker`, broker[name]);
  }
}

function checkReader<Data>(reader: ClusterReader<Data>): void {
  checkObject('`reader` of the broker', reader);
  if (typeof reader.cluster !== 'string') refuseArgument('`reader.cluster` of the broker', reader.cluster, 'its name');
  checkObject('`reader.format` of the broker', reader.format);
  checkFunction('`reader.messagesOf` of the broker', reader.messagesOf);
}

/** A lag that is not known counts as a backlog. */
function backlogOf<Data>(replication: ClusterReplication<Data>): number {
  return replication.status().peers.reduce((sum, { lagMs, topics }) => {
    return sum + Number(lagMs === undefined) + topics.starting + topics.copying + topics.waiting + topics.blocked;
  }, 0);
}

async function consume<Data>(broker: ClusterBroker<Data>, name: string): Promise<ConsumedBatch[]> {
  const topic = broker.store.topic(name);
  const before = await readFacts(topic);
  if (!before.exists) return [];
  const batches = await broker.consume(name);
  checkList('the result of `consume`', batches);
  if (batches.length === 0) return [];
  // A segment can be created before the delivery, or pruned after it.
  const segments = new Map([...layoutOf(await readFacts(topic)).segments, ...layoutOf(before).segments]);
  return batches.map(({ segmentId = 0, messages }) => {
    const segment = segments.get(segmentId);
    if (segment !== undefined) return { segment, messages };
    const found = `\`consume\` returns a batch of segment ${show(segmentId)}`;
    throw new IsthmusError('invalidState', `${found}: the layout of the topic ${show(name)} must have that segment`);
  });
}

/** A new boundary comes at once. An old boundary goes when the other clusters have asked for that too. */
async function askForShape<Data>({ replication, store }: ClusterBroker<Data>, { cells }: Shape): Promise<void> {
  const layout = async () => layoutOf(await readFacts(store.topic(MAIN_TOPIC)));
  const segmentAt = async (hash: number) => (await layout()).active.find(({ range }) => hash <= range.end);
  for (const { range } of cells) {
    const segment = await segmentAt(range.start);
    if (segment === undefined || segment.range.start === range.start) continue;
    await replication.changeLayout(MAIN_TOPIC, { type: 'split', segmentId: segment.segmentId, at: [range.start] });
  }
  for (const { range, entryBucketSplits: splits } of cells) {
    const segment = await segmentAt(range.start);
    if (segment === undefined || equalBoundaries(segment.entryBucketSplits, splits)) continue;
    await replication.changeLayout(MAIN_TOPIC, { type: 'rebucket', segmentId: segment.segmentId, splits });
  }
  for (const boundary of siblingBoundaries(shapeOf(await layout()))) {
    const isWanted = cells.some(({ range }) => range.start === boundary);
    if (!isWanted) await replication.changeLayout(MAIN_TOPIC, { type: 'merge', boundary });
  }
}
