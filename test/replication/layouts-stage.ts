import { formatShape, shapeOf } from '../../src/modules/join-lattice/index.js';
import { createLayout } from '../../src/modules/layout/index.js';
import { bucketHash, cutRange, FULL_RANGE, hashKey, segmentHash } from '../../src/modules/ring/index.js';
import { replicateCluster } from '../../src/replication/index.js';
import { VirtualTime } from '../support/virtual-time.js';
import { MemoryStore } from './memory-store.js';

const START_MS = 1_800_000_000_000;
/** A batch is the list of its messages. */
const FORMAT = { sizeOf: (batch) => batch.length, decode: (batch) => batch, encode: (messages) => messages };

/** Clusters that all send to each other, on virtual time. Each has the topic `t`, with one bucket in each segment. */
export function layoutStage(names, { boundaries = [], stores = {}, options = {} } = {}) {
  const time = new VirtualTime();
  const clusters = {};
  /** The exchanges that have reached a cluster. */
  const exchanges = [];
  let nextNumber = 0;

  function cluster(name) {
    let stop = new AbortController();
    const self = {
      name,
      store: new MemoryStore({ now: () => self.now(), ...stores[name] }),
      replication: undefined,
      reports: [],
      isDown: false,
      clockErrorMs: 0,
      now: () => START_MS + time.nowMs + self.clockErrorMs,
      create: (topic = 't', at = boundaries) =>
        self.store.create(topic, createLayout({ boundaries: at, buckets: 1, nowMs: self.now() })),
      layout: (topic = 't') => self.store.factsOf(topic).layout,
      shape: (topic = 't') => formatShape(shapeOf(self.layout(topic))),
      change: (operation, topic = 't') => time.run(self.replication.changeLayout(topic, operation)),
      split: (index = 0, topic = 't') =>
        self.change({ type: 'split', segmentId: self.layout(topic).active[index].segmentId }, topic),
      convergence: (topic = 't') => self.replication.topicStatus(topic)?.convergence,
      counts: (peer) => self.replication.status().peers.find((status) => status.peer === peer).convergence,
      codes: () => self.reports.map(({ code }) => code),
      /** In the order of the segment ids, in which a parent comes before its children. */
      messages: (topic = 't') => self.store.data(topic).flat(),
      /** Writes one message for each key, in one batch for each bucket. */
      produce(keys, topic = 't') {
        const { generation, layout } = self.store.factsOf(topic);
        const messages = keys.map((key) => {
          const hashes = { segmentHash: segmentHash(hashKey(key)), bucketHash: bucketHash(hashKey(key)) };
          return { key, ...hashes, origin: name, generation, number: nextNumber++ };
        });
        for (const { segmentId, range, entryBucketSplits } of layout.active) {
          for (const { start, end } of cutRange(FULL_RANGE, entryBucketSplits)) {
            const batch = messages
              .filter((message) => message.segmentHash >= range.start && message.segmentHash <= range.end)
              .filter((message) => message.bucketHash >= start && message.bucketHash <= end);
            if (batch.length > 0) self.store.produce(topic, batch, segmentId, { min: start, max: end });
          }
        }
        self.replication.wake(topic);
      },
      stop() {
        stop.abort();
        self.isDown = true;
      },
      start(peerNames = names.filter((other) => other !== name)) {
        stop.abort();
        stop = new AbortController();
        self.isDown = false;
        const peers = Object.fromEntries(
          peerNames.map((to) => [to, { send: (request) => send(self, clusters[to], request) }]),
        );
        self.replication = replicateCluster(self.store, peers, {
          ...{ cluster: name, format: FORMAT, wait: time.wait, now: self.now, signal: stop.signal },
          onError: (report) => self.reports.push(report),
          ...options[name],
        });
      },
    };
    self.create();
    return self;
  }

  async function send(from, to, request) {
    await time.wait(10);
    if (from.isDown || to.isDown) throw new Error('no connection');
    for (const job of JSON.parse(request.header).jobs) {
      if (job.kind === 'exchange') exchanges.push({ ...job, from: from.name, to: to.name });
    }
    return to.replication.receive(request);
  }

  for (const name of names) clusters[name] = cluster(name);
  const all = Object.values(clusters);
  for (const one of all) one.start();

  const pass = (ms) => time.run(time.wait(ms));
  return {
    ...clusters,
    all,
    time,
    exchanges,
    pass,
    shapes: (topic = 't') => all.map((one) => one.shape(topic)),
    /** Throws unless the condition holds within this virtual time. */
    async until(holds, withinMs = 30_000) {
      for (const endMs = time.nowMs + withinMs; !holds(); await pass(200)) {
        if (time.nowMs >= endMs) throw new Error(`not within ${withinMs} ms: ${holds}`);
      }
    },
  };
}
