import {
  createExchangeHandler,
  createLayout,
  createLayoutController,
  createReplicator,
  defaultCodecs,
  type PeerChannel,
  type RemoteTopic,
  writeEntries,
} from 'isthmus';
import { MemoryPeers, MemoryTopic } from 'isthmus/adapters/memory';

/** Connects a topic to a remote. Replace `MemoryTopic` by your own class with the same adapters, such as `layoutHost`. */
async function connect(topic: MemoryTopic, remote: RemoteTopic, channel: PeerChannel, term: number) {
  const caps = { maxSegments: 64, maxEntryBucketsPerSegment: 64 };
  const controller = createLayoutController(
    { host: topic.layoutHost(), channel },
    { topic: 'orders', cluster: topic.cluster, members: [remote.cluster], term, caps },
  );
  const replicator = createReplicator(
    { source: topic.source(remote.cluster), remote, cursors: topic.cursors(remote.cluster) },
    { codecs: await defaultCodecs() },
  );
  void (async () => {
    for await (const event of controller) if (event.type === 'failed') console.error(event.error);
  })();
  void (async () => {
    for await (const event of replicator) if (event.type !== 'drained') console.error(event);
  })();
  await controller.start();
  replicator.start();
  const stop = () => Promise.all([replicator.stop(), controller.stop()]);
  return { controller, replicator, stop };
}

const topicOn = (cluster: string, segments: number) =>
  new MemoryTopic({ cluster, layout: createLayout({ segments, nowMs: Date.now() }) });
const [east, west] = [topicOn('east', 1), topicOn('west', 4)];
const peers = new MemoryPeers();
const connections: Awaited<ReturnType<typeof connect>>[] = [];
for (const [topic, other] of [[east, west] as const, [west, east] as const]) {
  const connection = await connect(topic, other.remote(topic.cluster), peers.channel(topic.cluster), 1);
  peers.connect(
    topic.cluster,
    createExchangeHandler(() => connection.controller),
  );
  connections.push(connection);
}

const message = { partitionKey: 'anna', payload: new TextEncoder().encode('hello') };
const entries = writeEntries(west.layout, [message], { producerName: 'app', publishTimeMs: Date.now() });
for (const { segmentId, buffers } of entries) west.append(segmentId, buffers);

// Split a segment on one cluster. The layout controllers then apply the same split on the other clusters.
const [, onWest] = connections;
onWest?.controller.operate({ type: 'split', segmentId: 0 });

await onWest?.replicator.untilReplicated();
for await (const { active } of east.layoutHost().store.watch(new AbortController().signal)) {
  if (active.length === 5) break;
}
console.log(`east has ${east.layout.active.length} segments, as west`);
for (const { stop } of connections) await stop();
