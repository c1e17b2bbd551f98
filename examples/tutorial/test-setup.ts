/** Tells `testBroker` how to run the broker. The test decides when to prune, so this setup does not call `startBroker`. */
import { type Shape, shapeOf } from 'isthmus/join-lattice';
import { siblingBoundaries } from 'isthmus/merge-rule';
import type { BrokerProcess, BrokerSetup, ConsumedBatch, OpenBroker } from 'isthmus/testing';
import { acknowledge, consume, countAcknowledged, createTopic, produce } from './clients.js';
import { type Cluster, openCluster } from './cluster.js';
import { type Replication, replicate } from './replicate.js';
import { deleteOldBatches, pruneSegments } from './retention.js';
import { memoryStore, type Store } from './store.js';

const TOPIC = 'orders';

/** What one cluster can ask of another. */
type Requests = Pick<Replication, 'receive'>;

/** One cluster on an empty store. */
export function setupOn(name: string, store: Store): BrokerSetup<Requests> {
  let step: () => Promise<void> | undefined = () => undefined;
  const intercepted = withSteps(store, () => step());
  return {
    async open(process) {
      const cluster = await openCluster(name, intercepted);
      await createTopic(cluster, TOPIC);
      return open(cluster, process);
    },
    intercept(given) {
      step = given;
    },
  };
}

function open(cluster: Cluster, { peers, wait, onError, signal }: BrokerProcess<Requests>): OpenBroker<Requests> {
  // Without a lag to wait for, a segment can be pruned as soon as it is replicated.
  const host = { wait, onError, signal, maxReplicaLagMs: 0 };
  const senders = Object.fromEntries([...peers].map(([name, peer]) => [name, { send: peer.receive }]));
  const replication = replicate(host, cluster, senders);
  return {
    requests: { receive: replication.receive },
    produce: (messages) => produce(cluster, TOPIC, messages).then(() => replication.wake(TOPIC)),
    consume: () => consumeWithSegments(cluster),
    backlog: () => replication.status().peers.filter(({ topics }) => topics.caughtUp === 0).length,
    reshape: (shape) => askForShape(cluster, replication, shape),
    async prune() {
      await pruneSegments(cluster, replication, TOPIC);
      await deleteOldBatches(cluster, replication, TOPIC, Infinity);
    },
    expire: () => deleteConsumed(cluster),
  };
}

/** A new boundary comes at once. An old boundary goes when the other clusters have asked for that too. */
async function askForShape(cluster: Cluster, replication: Replication, { cells }: Shape): Promise<void> {
  const layout = () => cluster.topic(TOPIC).layout();
  const segmentAt = async (hash: number) => (await layout()).active.find(({ range }) => hash <= range.end);

  // 1. Each cell of the shape gets a segment that begins there, and has its buckets.
  for (const { range } of cells) {
    const segment = await segmentAt(range.start);
    if (segment === undefined || segment.range.start === range.start) continue;
    await replication.changeLayout(TOPIC, { type: 'split', segmentId: segment.segmentId, at: [range.start] });
  }
  for (const { range, entryBucketSplits: splits } of cells) {
    const segment = await segmentAt(range.start);
    if (segment === undefined || `${segment.entryBucketSplits}` === `${splits}`) continue;
    await replication.changeLayout(TOPIC, { type: 'rebucket', segmentId: segment.segmentId, splits });
  }

  // 2. Ask to remove the other boundaries.
  for (const boundary of siblingBoundaries(shapeOf(await layout()))) {
    const isWanted = cells.some(({ range }) => range.start === boundary);
    if (!isWanted) await replication.changeLayout(TOPIC, { type: 'merge', boundary });
  }
}

/** This broker never deletes a batch before its copy. One that limits its disk does, and its `read` must then say so. */
function deleteConsumed(cluster: Cluster): Promise<void> {
  return cluster.transaction(TOPIC, async (topic) => {
    for (const segmentId of (await topic.layout()).segments.keys()) {
      await topic.deleteBefore(segmentId, await countAcknowledged(topic, segmentId));
    }
  });
}

/** The test checks that each batch belongs in its segment. */
async function consumeWithSegments(cluster: Cluster): Promise<ConsumedBatch[]> {
  const deliveries = await consume(cluster, TOPIC);
  const { segments } = await cluster.topic(TOPIC).layout();
  await acknowledge(cluster, TOPIC, deliveries);
  return deliveries.map(({ segmentId, messages }) => {
    const segment = segments.get(segmentId);
    if (segment === undefined) throw new Error(`segment ${segmentId} was pruned before its acknowledgement`);
    return { segment, messages };
  });
}

/** Awaits `step` before each statement, and before the start and the commit of a transaction. The test fails or delays them. */
function withSteps(store: Store, step: () => Promise<void> | undefined): Store {
  // A run has millions of statements, and `node:test` makes each promise costly. So only a delayed statement gets one more.
  function statement<Result>(run: () => Promise<Result>): Promise<Result> {
    try {
      return step()?.then(run) ?? run();
    } catch (error) {
      return Promise.reject(error);
    }
  }
  return {
    get: (key) => statement(() => store.get(key)),
    keys: (prefix) => statement(() => store.keys(prefix)),
    transaction: (work) =>
      statement(() =>
        store.transaction(async (rows) => {
          const result = await work({
            get: (key) => statement(() => rows.get(key)),
            keys: (prefix) => statement(() => rows.keys(prefix)),
            put: (key, text) => statement(() => rows.put(key, text)),
            remove: (key) => statement(() => rows.remove(key)),
          });
          await step();
          return result;
        }),
      ),
  };
}

/** One cluster in memory, with backups. */
export function setupInMemory(cluster: string): BrokerSetup<Requests> {
  const rows = new Map<string, string>();
  const store = memoryStore(rows);
  return {
    ...setupOn(cluster, store),
    backUp() {
      const backup = new Map(rows);
      // No transaction may see rows from both before and after the failover.
      return () =>
        store.transaction(async () => {
          rows.clear();
          for (const [key, text] of backup) rows.set(key, text);
        });
    },
  };
}
