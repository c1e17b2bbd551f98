import { formatShape, shapeOf } from '../../src/modules/join-lattice/index.js';
import { createLayout } from '../../src/modules/layout/index.js';
import { Tasks } from '../../src/modules/tasks/index.js';
import { Layouts } from '../../src/replication/layouts/index.js';
import { Link } from '../../src/replication/link/index.js';
import { receiverWith } from '../../src/replication/receiver/index.js';
import { VirtualTime } from '../support/virtual-time.js';
import { MemoryStore } from './memory-store.js';

class Clock extends Tasks {
  report(code, problem, facts) {
    return this.deliver({ code, message: `${problem} ${facts.cause}`, ...facts });
  }
  failAlone() {}
  untilEnd(work) {
    return Promise.race([
      work,
      this.done.then(() => {
        throw new Error('ended');
      }),
    ]);
  }
}
function replicateCluster(store, peers, o) {
  const clock = new Clock(o);
  clock.keepTime();
  const links = new Map(
    Object.entries(peers).map(([to, { send }]) => [
      to,
      new Link({
        from: o.cluster,
        to,
        send,
        sizeOf: () => 1,
        maxRequestBytes: 2e6,
        clock,
        onState() {},
        onUnreachable() {},
      }),
    ]),
  );
  const seen = new Map();
  const wake = (name) => {
    const f = store.factsOf(name);
    const id = { name, generation: f.generation };
    const old = seen.get(name);
    if (old && (!f.exists || old.generation !== f.generation)) {
      layouts.onGone({ name, generation: old.generation });
      seen.delete(name);
    }
    if (!f.exists) return;
    if (seen.get(name)?.layout !== f.layout) layouts.onTopic(id, f.layout);
    seen.set(name, f);
    for (const [peer, link] of links)
      if (link.state === 'connected')
        link.check(id, []).then((d) => d.type === 'described' && layouts.onDescribed(id, f.layout, peer, d));
  };
  const layouts = new Layouts({
    store,
    cluster: o.cluster,
    caps: o.caps ?? { maxSegments: 64, maxEntryBucketsPerSegment: 16 },
    now: o.now,
    clock,
    exchange: (peer, topic, state) => links.get(peer)?.exchange(topic, state),
    isDrained: () => true,
    onChanged: wake,
  });
  layouts.setPeers([...links.keys()]);
  clock.start(async () => {
    for (; ; await clock.sleep(5000)) {
      await clock.sleep(100);
      for (const name of store.snapshot().topics.keys()) wake(name);
    }
  });
  return {
    done: clock.done,
    wake,
    receive: receiverWith(store, o, { onExchange: (...a) => layouts.onExchange(...a) }),
    changeLayout: (...a) => layouts.changeLayout(...a),
    pruneSegments: (...a) => layouts.pruneSegments(...a),
    removePeer: async (p) => {
      links.delete(p);
      layouts.setPeers([...links.keys()]);
    },
    topicStatus: (n) => ({ convergence: layouts.convergenceOf(n) }),
    status: () => ({ peers: [...links.keys()].map((peer) => ({ peer, convergence: layouts.countsOf(peer) })) }),
  };
}

export const START_MS = 1_800_000_000_000;

/** Clusters that all send to each other, on virtual time. Each has the topic `t`, with one bucket in each segment. */
export function layoutStage(names, { boundaries = [], stores = {}, options = {} } = {}) {
  const time = new VirtualTime();
  const clusters = {};
  /** The exchanges that have reached a cluster. */
  const exchanges = [];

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
const FORMAT = {};
