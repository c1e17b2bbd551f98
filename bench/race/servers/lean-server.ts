/** One process of the lean host, with `replicateCluster` or with the bare loop. Only east sends, as only the source of a mirror does. */
import { createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { createLayout, createTopic, type Peer, replicateCluster, type SourcePosition } from 'isthmus/replication';
import { listen } from '../loopback.js';
import { unitBytesOf } from '../units.js';
import { bareReceiver, bareSender } from './bare-loop.js';
import { type Batch, bytesOf } from './batch.js';
import { readSettings, serveCommands } from './control.js';
import { format } from './lean-format.js';
import { LeanStore } from './lean-store.js';
import { positionAt } from './runs.js';
import { receiveFrom, senderOn } from './transport.js';

const PAGE = { maxBatches: 10_000, maxBytes: 2 ** 20 };

const { cluster, folder, isBare } = readSettings();
const store = new LeanStore(cluster, join(folder, cluster));
const server = createServer({ noDelay: true });
const connection = new Promise<Socket>((resolve) => server.once('connection', resolve));
/** The bare loop does not ask the destination for its layout. */
const destinationSegments = new Map<string, number>();
let wake: (topic: string, segmentId: number) => void;

function replicate(peers: Record<string, Peer<Batch>>) {
  return replicateCluster(store, peers, { cluster, format, wait, now: Date.now, onError: console.error });
}

async function startSource(): Promise<void> {
  const send = senderOn(await connection);
  const segmentsOf = (topic: string): number => destinationSegments.get(topic) ?? 1;
  wake = isBare ? bareSender(store, cluster, send, segmentsOf) : replicate({ west: { send } }).wake;
}

async function startDestination(sourcePort: number): Promise<void> {
  const receive = isBare ? bareReceiver(store) : replicate({}).receive;
  receiveFrom('east', sourcePort, (request) => receive(request).finally(deliverNewUnits));
}

function append(name: string, units: readonly Uint8Array[]): Promise<unknown> {
  return store.transaction(name, (topic) => topic.append(0, units, cluster));
}

/** The position of the last of the first `count` batches of a segment. */
function positionAfter(topic: string, segmentId: number, count: number): SourcePosition | undefined {
  let index = count - 1;
  for (const run of count === 0 ? [] : (store.files.get(topic)?.segments.get(segmentId) ?? [])) {
    if (index < run.count) return positionAt(run, index);
    index -= run.count;
  }
  return undefined;
}

const deliverNewUnits = serveCommands({
  listen: () => listen(server),
  start: (peerPort) => (cluster === 'east' ? startSource() : startDestination(peerPort)),
  async create(topic, segments) {
    await createTopic(
      store,
      topic,
      segments > 1 ? createLayout({ segments, buckets: 1, nowMs: Date.now() }) : undefined,
    );
  },
  async fill(topic, writes) {
    for (const units of writes) await append(topic, units);
  },
  copy(topic, heat) {
    destinationSegments.set(topic, heat.destinationSegments);
    store.sent.push(topic);
    wake(topic, 0);
  },
  async produce(topic, unit) {
    await append(topic, [unit]);
    wake(topic, 0);
  },
  hasAll: async (topic, heat) => (store.files.get(topic)?.batchBytes ?? 0) >= heat.units * unitBytesOf(heat),
  async *read(topic, skipped) {
    for (const segmentId of store.files.get(topic)?.segments.keys() ?? []) {
      let after = positionAfter(topic, segmentId, skipped);
      do {
        const { batches } = await store.topic(topic).read(segmentId, after, PAGE);
        for (const { data } of batches) yield bytesOf(data);
        after = batches.at(-1)?.position;
      } while (after !== undefined);
    }
  },
});
