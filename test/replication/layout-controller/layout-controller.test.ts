/** Runs layout controllers on topics in memory. The rules of convergence are tested in test/replication/convergence. */

import {
  createExchangeHandler,
  createLayout,
  createLayoutController,
  createReplicator,
  formatLayout,
  IsthmusError,
  type Layout,
  type LayoutController,
  type LayoutControllerEvent,
  type LayoutControllerPorts,
  parseLayout,
} from 'isthmus';
import { MemoryPeers, MemoryTopic } from 'isthmus/adapters/memory';
import { equalShapes, mergeSegments, shapeOf, splitSegment } from 'isthmus/core';
import { afterEach, describe, expect, it, onTestFinished } from 'vitest';
import { encodeMessage } from '../../../src/modules/entry/index.js';
import { rebucketSegment } from '../../../src/modules/layout/index.js';
import { systemClock } from '../../../src/platform/index.js';
import type { ExchangeRequest } from '../../../src/replication/convergence/index.js';
import type { Clock, LayoutHost, PeerChannel } from '../../../src/supervisor/ports/index.js';
import { batchExchanges } from '../../../src/supervisor/runtime/index.js';
import { planningHost } from '../../support/planning-host.js';
import { until } from '../../support/until.js';

const nowMs = 1_700_000_000_000;
const caps = { maxSegments: 64, maxEntryBucketsPerSegment: 64 };
const running: LayoutController[] = [];
afterEach(async () => {
  for (const controller of running.splice(0)) await controller.stop();
});

interface Setup {
  readonly members?: readonly string[];
  readonly host?: LayoutHost;
  readonly channel?: PeerChannel;
  readonly term?: number | undefined;
  readonly antiEntropyMs?: number;
  readonly ports?: Partial<LayoutControllerPorts>;
}

async function lead(topic: MemoryTopic, peers: MemoryPeers, setup: Setup = {}): Promise<LayoutController> {
  const { members = ['a', 'b'], host = topic.layoutHost(), channel = peers.channel(topic.cluster) } = setup;
  const { term } = { term: 1, ...setup };
  const { antiEntropyMs = 60_000 } = setup;
  const controller = createLayoutController(
    { host, channel, ...setup.ports },
    {
      ...{ cluster: topic.cluster, topic: 't', members, caps, antiEntropyMs },
      ...(term === undefined ? {} : { term }),
      ...{ retryInitialMs: 1, retryMaxMs: 5, retryDelayMs: 1 },
    },
  );
  running.push(controller);
  peers.connect(
    topic.cluster,
    createExchangeHandler((name) => (name === 't' ? controller : undefined)),
  );
  await controller.start();
  return controller;
}

const agree = (a: MemoryTopic, b: MemoryTopic) => () => equalShapes(shapeOf(a.layout), shapeOf(b.layout));

describe('two layout controllers', () => {
  it('two clusters converge to the same segments and buckets, even if one can perform only one split or merge at a time (C15, round trip)', async () => {
    const peers = new MemoryPeers();
    const a = new MemoryTopic({ cluster: 'a', layout: createLayout({ segments: 1, buckets: 4, nowMs }) });
    const b = new MemoryTopic({ cluster: 'b', layout: createLayout({ segments: 2, buckets: 2, nowMs }) });
    await lead(a, peers);
    await lead(b, peers, { host: planningHost(b) });
    await until(agree(a, b));
    expect(shapeOf(a.layout).cells.map(({ range }) => range.start)).toEqual([0, 0x8000]);
    expect(shapeOf(a.layout).cells.map(({ entryBucketSplits }) => entryBucketSplits.length + 1)).toEqual([4, 4]);
  });

  it('after a split, the controller status reports the key range as `diverged` from the peer until the sealed parent segment is drained', async () => {
    const peers = new MemoryPeers();
    const layout = createLayout({ segments: 1, buckets: 1, nowMs });
    const [a, b] = [new MemoryTopic({ cluster: 'a', layout }), new MemoryTopic({ cluster: 'b', layout })];
    const replicator = createReplicator(
      { source: a.source('b'), remote: b.remote('a'), cursors: a.cursors('b') },
      { codecs: {}, maxReplicaLagMs: 0, cursorDelayMs: 1 },
    );
    onTestFinished(() => replicator.stop());
    replicator.pause();
    replicator.start();
    a.append(
      0,
      encodeMessage(new Uint8Array(1), { outer: { producerName: 'p', sequenceId: 0n, publishTimeMs: nowMs } }),
    );
    const clock: Clock = { ...systemClock, sleep: (ms, signal) => systemClock.sleep(Math.min(ms, 5), signal) };
    const hasDrained = (_: string, segmentId: number) => replicator.hasDrained(segmentId);
    const controller = await lead(a, peers, { ports: { clock, hasDrained } });
    await lead(b, peers);
    controller.operate({ type: 'split', segmentId: 0 });
    await until(() => b.layout.active.length === 2 && controller.status()?.peers[0]?.missing.length === 0);
    const ranges = () => controller.status()?.peers[0];
    await new Promise((resolve) => setTimeout(resolve, 10));
    expect(ranges()).toMatchObject({ converged: [], diverged: [{ start: 0, end: 0xffff }] });
    replicator.resume();
    await until(() => ranges()?.converged.length === 1);
  });

  it('a merge by an operator waits until it is requested on both clusters, and an invalid merge is refused (C12, manual operations)', async () => {
    const peers = new MemoryPeers();
    const a = new MemoryTopic({ cluster: 'a', layout: createLayout({ segments: 2, nowMs }) });
    const b = new MemoryTopic({ cluster: 'b', layout: createLayout({ segments: 2, nowMs }) });
    const [one, other] = [await lead(a, peers), await lead(b, peers)];
    await until(() => one.status()?.unheard.length === 0 && other.status()?.unheard.length === 0);
    expect(() => one.operate({ type: 'merge', boundary: 0x4000 })).toThrow(IsthmusError);
    one.operate({ type: 'merge', boundary: 0x8000 });
    await new Promise((resolve) => setTimeout(resolve, 20));
    expect(a.layout.active).toHaveLength(2);
    expect(one.status()?.coldMarks.segments).toEqual([0x8000]);
    other.operate({ type: 'merge', boundary: 0x8000 });
    await until(() => a.layout.active.length === 1 && b.layout.active.length === 1);
    expect(one.status()?.coldMarks.segments).toEqual([]);
  });

  it.each([1, undefined])(
    'a merge that is requested on both clusters at the same time is not undone (term of the leaders: %s) (C14, order of states)',
    async (term) => {
      for (let run = 0; run < 10; run++) {
        const peers = new MemoryPeers();
        const topics = ['a', 'b'].map((cluster) => {
          return new MemoryTopic({ cluster, layout: createLayout({ segments: 2, nowMs }) });
        });
        const controllers = await Promise.all(topics.map((topic) => lead(topic, peers, { term })));
        await until(() => controllers.every((controller) => controller.status()?.unheard.length === 0));
        for (const controller of controllers) controller.operate({ type: 'merge', boundary: 0x8000 });
        await until(() => topics.some((topic) => topic.layout.active.length === 1));
        await new Promise((resolve) => setTimeout(resolve, 10));
        expect(topics.map((topic) => topic.layout.active.length)).toEqual([1, 1]);
      }
    },
  );

  describe.each(['at once', 'one after the other'])(
    'C12 (manual operations): operators change both clusters with the tools of their brokers, %s',
    (order) => {
      async function changeBoth(
        first: Layout,
        change: (layout: Layout) => Layout,
        isDone: (layout: Layout) => boolean,
      ) {
        const peers = new MemoryPeers();
        const topics = ['a', 'b'].map((cluster) => new MemoryTopic({ cluster, layout: first }));
        const controllers = await Promise.all(topics.map((topic) => lead(topic, peers, { host: planningHost(topic) })));
        await until(() => controllers.every((controller) => controller.status()?.unheard.length === 0));
        for (const [i, topic] of topics.entries()) {
          topic.change(change);
          if (order === 'at once' || i === 1) continue;
          // Only cluster `a` has removed the layout boundary so far. Cluster `b` still needs it, so wait until `a` restores it.
          await until(() => !isDone(topic.layout) && controllers[i]?.status()?.changing === false);
        }
        await until(() => topics.every(({ layout }) => isDone(layout)));
        await new Promise((resolve) => setTimeout(resolve, 10));
        expect(topics.map(({ layout }) => isDone(layout))).toEqual([true, true]);
        expect(shapeOf(topics[0]?.layout ?? first)).toEqual(shapeOf(topics[1]?.layout ?? first));
      }

      it('segments that operators merge on both clusters are not split again', async () => {
        const merge = (layout: Layout) => {
          const [left, right] = layout.active.map(({ segmentId }) => segmentId);
          return mergeSegments(layout, left ?? -1, right ?? -1, { bucketPolicy: 'sum', nowMs });
        };
        const first = createLayout({ segments: 2, buckets: 2, nowMs });
        await changeBoth(first, merge, (layout) => layout.active.length === 1);
      });

      it('if operators reduce the number of buckets on both clusters, isthmus does not increase it again', async () => {
        const reduce = (layout: Layout) =>
          rebucketSegment(layout, layout.active[0]?.segmentId ?? -1, [0x8000], { nowMs });
        await changeBoth(createLayout({ buckets: 4, nowMs }), reduce, (layout) => {
          return layout.active[0]?.entryBucketSplits.length === 1;
        });
      });
    },
  );

  it('the layout controller of a partitioned classic topic starts after the topic is migrated to a scalable one', async () => {
    const migrated = createLayout({ segments: 2, nowMs });
    const legacy = migrated.active.map((segment) => {
      const range = { start: 0, end: 0xffff };
      return [
        segment.segmentId,
        { ...segment, range, legacyTopicName: `persistent://p/${segment.segmentId}` },
      ] as const;
    });
    const segments = new Map(legacy);
    const topic = new MemoryTopic({ cluster: 'a', layout: { ...migrated, segments, active: [...segments.values()] } });
    const controller = await lead(topic, new MemoryPeers());
    expect(controller.status()).toBeUndefined();
    topic.change(() => ({ ...migrated, epoch: 1 }));
    await until(() => controller.status()?.epoch === 1);
  });

  it('a controller that is stopped while it loads the layout neither changes it nor calls a peer', async () => {
    const topic = new MemoryTopic({ cluster: 'a', layout: createLayout({ nowMs }) });
    const { store, segments } = planningHost(topic);
    let load: (layout: Layout) => void = () => undefined;
    const loading = new Promise<Layout>((resolve) => {
      load = resolve;
    });
    const controller = createLayoutController(
      {
        host: { store: { load: () => loading, watch: (signal) => store.watch(signal) }, segments },
        channel: { exchange: () => expect.unreachable('a stopped controller has called a peer') },
      },
      { cluster: 'a', topic: 't', members: ['a', 'b'], caps },
    );
    const started = controller.start();
    await controller.stop();
    load(topic.layout);
    await started;
    expect([controller.status(), controller.exchanges().size]).toEqual([undefined, 0]);
  });

  it('a split by an operator is refused before the layout controller is started', () => {
    const topic = new MemoryTopic({ cluster: 'a', layout: createLayout({ nowMs }) });
    const controller = createLayoutController(
      { host: topic.layoutHost(), channel: new MemoryPeers().channel('a') },
      { cluster: 'a', topic: 't', members: [], caps },
    );
    expect(() => controller.operate({ type: 'split', segmentId: 0 })).toThrow(/has not been started/);
  });
});

describe('a layout change for which isthmus creates the segments', () => {
  /** A `LayoutHost` that records all calls. After `dieAfter` calls, it never answers again, as if the process had died. */
  function recording(topic: MemoryTopic, dieAfter = Number.POSITIVE_INFINITY): { host: LayoutHost; calls: string[] } {
    const { store, segments } = topic.layoutHost();
    const calls: string[] = [];
    const call = async <T>(name: string, work: () => Promise<T>): Promise<T> => {
      if (calls.length >= dieAfter) return new Promise<T>(() => undefined);
      calls.push(name);
      return work();
    };
    const host: LayoutHost = {
      store: {
        ...store,
        commit: (epoch, layout) => call(`commit ${epoch} -> ${layout.epoch}`, () => store.commit(epoch, layout)),
      },
      segments: {
        ...segments,
        create: (created) => call(`create ${ids(created)}`, () => segments.create(created)),
        seal: (sealed) => call(`seal ${sealed}`, () => segments.seal(sealed)),
      },
    };
    return { host, calls };
  }
  const ids = (segments: readonly { segmentId: number }[]) => segments.map(({ segmentId }) => segmentId).join(',');

  it('a layout change seals the old segment, then stores the layout, then creates the new segments (C8, segment ids)', async () => {
    const topic = new MemoryTopic({ cluster: 'a', layout: createLayout({ nowMs }) });
    const { host, calls } = recording(topic);
    const controller = await lead(topic, new MemoryPeers(), { host, members: [] });
    controller.operate({ type: 'split', segmentId: 0 });
    await until(() => calls.length === 4);
    expect(calls).toEqual(['create 0', 'seal 0', 'commit 0 -> 1', 'create 1,2']);
  });

  it('after a crash between any two steps of a layout change, the next leader repairs the layout, and every active segment accepts writes', async () => {
    for (const dieAfter of [0, 1, 2, 3]) {
      const topic = new MemoryTopic({ cluster: 'a', layout: createLayout({ nowMs }) });
      const { host } = recording(topic, dieAfter);
      const epochs: number[] = [];
      const stop = new AbortController();
      void (async () => {
        for await (const { epoch } of topic.layoutHost().store.watch(stop.signal)) epochs.push(epoch);
      })().catch(() => undefined);
      const first = createLayoutController(
        { host, channel: new MemoryPeers().channel('a') },
        { cluster: 'a', topic: 't', members: [], caps, term: 1 },
      );
      await first.start();
      first.operate({ type: 'split', segmentId: 0 });
      await new Promise((resolve) => setTimeout(resolve, 5));
      // Start a second controller without stopping the first, to simulate a crash without cleanup.
      const second = await lead(topic, new MemoryPeers(), { members: [], term: 2 });
      const active = topic.layout.active;
      for (const { segmentId } of active) {
        const empty = { head: new Uint8Array(1), payload: new Uint8Array(0) };
        expect(topic.append(segmentId, empty), `crash after ${dieAfter} calls`).not.toBe('sealed');
      }
      const hosted = await topic.layoutHost().segments.list();
      expect(hosted.map(({ segmentId }) => segmentId).sort()).toEqual([...topic.layout.segments.keys()].sort());
      expect(parseLayout(JSON.parse(JSON.stringify(formatLayout(topic.layout))))).toEqual(topic.layout);
      second.operate({ type: 'split', segmentId: topic.layout.active[0]?.segmentId ?? -1 });
      await until(() => topic.layout.active.length === active.length + 1);
      stop.abort();
      expect(epochs).toEqual([...new Set(epochs)].sort((x, y) => x - y));
    }
  });

  it('if an earlier leader stores a layout but does not create its new segments, the present leader creates them', async () => {
    const topic = new MemoryTopic({ cluster: 'a', layout: createLayout({ nowMs }) });
    const { host, calls } = recording(topic);
    await lead(topic, new MemoryPeers(), { host, members: [] });
    const { store } = topic.layoutHost() as Extract<LayoutHost, { store: { commit: unknown } }>;
    await store.commit(0, splitSegment(topic.layout, 0, { nowMs }));
    await until(() => calls.includes('create 1,2'));
  });

  it('if another program changes the layout first, the controller adds only the boundaries that are still missing', async () => {
    const peers = new MemoryPeers();
    const a = new MemoryTopic({ cluster: 'a', layout: createLayout({ nowMs }) });
    const b = new MemoryTopic({ cluster: 'b', layout: createLayout({ segments: 4, nowMs }) });
    const { store, segments } = a.layoutHost();
    let isFirst = true;
    const host: LayoutHost = {
      segments,
      store: {
        ...store,
        async commit(expectedEpoch, layout) {
          if (isFirst) a.change((current) => splitSegment(current, 0, { nowMs, at: [0x2000] }));
          isFirst = false;
          return store.commit(expectedEpoch, layout);
        },
      },
    };
    await lead(b, peers);
    await lead(a, peers, { host });
    await until(agree(a, b));
    expect(shapeOf(a.layout).cells.map(({ range }) => range.start)).toEqual([0, 0x2000, 0x4000, 0x8000, 0xc000]);
  });

  it('a controller retries a layout change while its layout store is down, and acknowledges the layout of the peer once the change is stored', async () => {
    const peers = new MemoryPeers();
    const a = new MemoryTopic({ cluster: 'a', layout: createLayout({ nowMs }) });
    const b = new MemoryTopic({ cluster: 'b', layout: createLayout({ segments: 2, nowMs }) });
    const { store, segments } = a.layoutHost();
    let failures = 3;
    const host: LayoutHost = {
      segments,
      store: {
        ...store,
        async commit(expectedEpoch, layout) {
          if (failures-- > 0) throw new Error('the store is down');
          return store.commit(expectedEpoch, layout);
        },
      },
    };
    await lead(a, peers, { host });
    const other = await lead(b, peers);
    await until(agree(a, b));
    await until(() => other.status()?.peers[0]?.ackedEpoch === b.layout.epoch);
  });
});

describe('C16 (push and retry): the layout is loaded at regular intervals', () => {
  it('if the layout changes while it is being loaded, the loaded layout is ignored, and the layout is loaded again', async () => {
    const topic = new MemoryTopic({ cluster: 'a', layout: createLayout({ nowMs }) });
    const { store, segments } = topic.layoutHost();
    let loads = 0;
    let letGo: () => void = () => undefined;
    let held: Promise<void> | undefined;
    const host: LayoutHost = {
      segments,
      store: {
        ...store,
        async load() {
          const layout = await store.load();
          loads++;
          const isStale = held;
          held = undefined;
          await isStale;
          return layout;
        },
      },
    };
    const controller = await lead(topic, new MemoryPeers(), { members: [], host, antiEntropyMs: 5 });
    const epochs: number[] = [];
    const reading = (async () => {
      for await (const event of controller) if (event.type === 'layout') epochs.push(event.layout.epoch);
    })();
    held = new Promise((resolve) => {
      letGo = resolve;
    });
    await until(() => held === undefined);
    controller.operate({ type: 'split', segmentId: 0 });
    await until(() => epochs.length === 1);
    letGo();
    const before = loads;
    await until(() => loads > before + 2);
    await controller.stop();
    await reading;
    expect(epochs).toEqual([1]);
  });
});

describe('events and requests', () => {
  it('the events of a controller contain every new layout, and end when the controller stops', async () => {
    const topic = new MemoryTopic({ cluster: 'a', layout: createLayout({ nowMs }) });
    const controller = await lead(topic, new MemoryPeers(), { members: [] });
    const seen: LayoutControllerEvent[] = [];
    const reading = (async () => {
      for await (const event of controller) seen.push(event);
    })();
    controller.operate({ type: 'split', segmentId: 0 });
    await until(() => topic.layout.epoch === 1);
    await controller.stop();
    await reading;
    expect(seen.map((event) => (event.type === 'layout' ? event.layout.epoch : event.type))).toEqual([1]);
  });

  const state = (topic: string): ExchangeRequest => ({ topic, state: stateOf(createLayout({ nowMs })) });

  it('concurrent layout exchanges for several topics are batched into one request, and an error for one topic does not affect the others (C17, several topics)', async () => {
    const calls: string[][] = [];
    const channel = batchExchanges({
      async exchange(_, requests) {
        calls.push(requests.map(({ topic }) => topic));
        return {
          type: 'answered',
          results: requests.map(({ topic }) =>
            topic === 'y' ? { topic, error: { code: 'unknownTopic' as const, message: 'no' } } : { topic },
          ),
        };
      },
    });
    const { signal } = new AbortController();
    const replies = await Promise.all(['x', 'y', 'z'].map((topic) => channel.exchange('b', [state(topic)], signal)));
    expect(calls).toEqual([['x', 'y', 'z']]);
    expect(replies.map((reply) => (reply.type === 'answered' ? reply.results[0]?.error?.code : reply.type))).toEqual([
      undefined,
      'unknownTopic',
      undefined,
    ]);
  });

  it('with `lingerMs`, requests from different turns of the event loop are sent in one call', async () => {
    const sizes: number[] = [];
    const exchange: PeerChannel['exchange'] = async (_, requests) => {
      sizes.push(requests.length);
      return { type: 'answered', results: requests };
    };
    const channel = batchExchanges({ exchange }, { lingerMs: 20 });
    const { signal } = new AbortController();
    const send = (topic: string) => channel.exchange('b', [state(topic)], signal);
    await Promise.all([new Promise((resolve) => setTimeout(resolve, 1)).then(() => send('y')), send('x')]);
    expect(sizes).toEqual([2]);
  });

  it('a peer without a controller for the topic is reported as `unheard`, with the error unknownTopic (C19, membership)', async () => {
    const peers = new MemoryPeers();
    const a = new MemoryTopic({ cluster: 'a', layout: createLayout({ nowMs }) });
    peers.connect(
      'b',
      createExchangeHandler(() => undefined),
    );
    const controller = await lead(a, peers);
    await until(() => controller.status()?.peers[0]?.lastError !== undefined);
    expect(controller.status()?.peers[0]).toMatchObject({ condition: 'unheard' });
    expect(controller.status()?.peers[0]?.lastError).toMatch(/unknownTopic/);
  });
});

function stateOf(layout: Layout): ExchangeRequest['state'] {
  return { cluster: 'a', epoch: 0, revision: 1, shape: shapeOf(layout), caps, protocolVersion: 1, sentAtMs: nowMs };
}
