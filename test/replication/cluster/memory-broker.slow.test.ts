/** The broker in memory passes the test that the manual gives each broker. */
import { it } from 'vitest';
import { type MemoryBatch, MemoryBroker, replicateCluster } from '../../../src/replication/index.js';
import { type BrokerSetup, type ClusterRequests, openClusterBroker, testBroker } from '../../../src/testing/index.js';

function setup(cluster: string): BrokerSetup<ClusterRequests<MemoryBatch>> {
  let shiftMs = 0;
  const broker = new MemoryBroker({ now: () => Date.now() + shiftMs });
  const { store } = broker;
  /** The number of consumed batches of each segment of each topic. */
  const cursors = new Map<string, number>();

  async function unconsumed(topic: string, segmentId: number) {
    const { batches } = await store
      .topic(topic)
      .read(segmentId, undefined, { maxBatches: Infinity, maxBytes: Infinity });
    return batches.slice(cursors.get(`${topic} ${segmentId}`) ?? 0);
  }

  function consume(topic: string) {
    // Under the lock, all segments are from the same moment.
    return store.transaction(topic, async () => {
      const delivered = [];
      for (const segmentId of (await store.topic(topic).facts())?.layout?.segments.keys() ?? []) {
        const batches = await unconsumed(topic, segmentId);
        const key = `${topic} ${segmentId}`;
        cursors.set(key, (cursors.get(key) ?? 0) + batches.length);
        delivered.push(...batches.map(({ data }) => ({ segmentId, messages: data })));
      }
      return delivered;
    });
  }

  return {
    open({ peers, wait, onError, signal }) {
      const senders = Object.fromEntries([...peers].map(([name, peer]) => [name, { send: peer.receive }]));
      const options = { cluster, format: MemoryBroker.format, wait, now: Date.now, onError, signal };
      const replication = replicateCluster(store, senders, { ...options, maxReplicaLagMs: 0 });
      return openClusterBroker({
        replication,
        store,
        reader: { cluster, format: MemoryBroker.format, messagesOf: (batch) => batch },
        createTopic: (topic) => broker.createTopic(topic),
        produce: (topic, messages) => broker.produce(topic, messages),
        consume,
        prune: (topic) =>
          replication.pruneSegments(topic, async ({ segmentId }) => (await unconsumed(topic, segmentId)).length === 0),
      });
    },
    shiftClock(ms) {
      shiftMs = ms;
    },
  };
}

testBroker(setup, it, { seeds: [1, 2, 3] });
