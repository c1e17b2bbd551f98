/** Connects a layout controller, which gives all clusters the same segments and buckets. It never sees a message. */
import { createLayoutController, type LayoutController, type LayoutHost, type PeerChannel } from 'isthmus';
import { type ExchangeRequest, type ExchangeResult, parsePeerState } from 'isthmus/core';
import type { Host } from './host.js';
import { commitLayout } from './layout.js';
import type { Topic } from './topic.js';

const WATCH_MS = 100;

/** The one request of a controller. */
export interface LayoutPeer {
  exchange(request: { from: string; requests: readonly ExchangeRequest[] }): Promise<ExchangeResult[]>;
}

/** Runs until the signal of the host aborts. `peers` has the other clusters, by name. */
export async function startController(
  host: Host,
  topic: Topic,
  peers: ReadonlyMap<string, LayoutPeer>,
): Promise<LayoutController> {
  const controller = createLayoutController(
    { host: layoutHostOf(host, topic), channel: channelTo(topic.cluster, peers) },
    {
      topic: 'orders',
      cluster: topic.cluster,
      members: [...peers.keys()],
      // The most that this cluster asks for. It accepts more from its peers.
      caps: { maxSegments: 64, maxEntryBucketsPerSegment: 16 },
      // With a higher term at each start, the peers can ignore late requests of the previous process.
      term: await nextTerm(topic),
    },
  );
  void reportFailures(host, controller);
  host.signal.addEventListener('abort', () => void controller.stop());
  await controller.start();
  return controller;
}

/** The time keeps the term rising after a restore of the store. */
function nextTerm(topic: Topic): Promise<number> {
  return topic.transaction(async (writer) => {
    const term = Math.max(Date.now(), ((await writer.read<number>('term')) ?? 0) + 1);
    await writer.write('term', term);
    return term;
  });
}

/** How the controller reads and changes the layout. For each change, it calls `seal` and then `commit`. */
function layoutHostOf(host: Host, topic: Topic): LayoutHost {
  return {
    store: {
      load: () => topic.layout(),
      commit: async (expectedEpoch, layout) => ({ type: await commitLayout(topic, expectedEpoch, layout) }),
      // Pruning and a failover change the layout too, and the controller learns of that here.
      async *watch(signal) {
        let seenEpoch: number | undefined;
        while (!signal.aborted) {
          const layout = await topic.layout();
          if (layout.epoch !== seenEpoch) yield layout;
          seenEpoch = layout.epoch;
          await host.wait(WATCH_MS);
        }
      },
    },
    segments: {
      supports: { atomicLayoutChange: true },
      seal: (segmentIds) =>
        topic.transaction(async (writer) => {
          for (const segmentId of segmentIds) await writer.seal(segmentId);
        }),
      // After a crash between `seal` and `commit`, the controller finds the sealed segment in this list, and replaces it.
      list: () =>
        topic.transaction(async (rows) => {
          const segments = [];
          for (const segmentId of (await rows.layout()).segments.keys()) {
            segments.push({ segmentId, sealed: (await rows.segment(segmentId)).isSealed });
          }
          return segments;
        }),
      // `commit` has created the segments already.
      create: async () => undefined,
    },
  };
}

/** How the controller reaches its peers. It retries a failed exchange by itself. */
function channelTo(from: string, peers: ReadonlyMap<string, LayoutPeer>): PeerChannel {
  return {
    async exchange(name, requests) {
      try {
        const peer = peers.get(name);
        if (peer === undefined) throw new Error(`${from} does not know the cluster ${name}`);
        return { type: 'answered', results: await peer.exchange({ from, requests }) };
      } catch (error) {
        return { type: 'failed', reason: String(error) };
      }
    },
  };
}

/** How the peers reach the controller. */
export function layoutPeerOf(controller: LayoutController): LayoutPeer {
  return {
    exchange: ({ from, requests }) =>
      Promise.all(requests.map(({ state }) => controller.receive(from, parsePeerState(state)))),
  };
}

async function reportFailures(host: Host, controller: LayoutController): Promise<void> {
  for await (const event of controller) {
    if (event.type === 'failed') host.onError(event.error);
  }
}
