/** One process of the plain, the bare or the lean host. Only east has a producer, as only the source of a mirror does. */
import { createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { createLayout, createTopic, type Receive, replicateCluster, type SourcePosition } from 'isthmus/replication';
import { listen } from '../loopback.js';
import { unitBytesOf } from '../units.js';
import { bareReceiver, bareSender } from './bare-loop.js';
import { type Batch, bytesOf } from './batch.js';
import { LEAN_ACCESS, PLAIN_ACCESS } from './batch-access.js';
import { readSettings, serveCommands } from './control.js';
import { FileStore } from './file-store.js';
import { format } from './format.js';
import { positionAt } from './runs.js';
import { receiveFrom, senderOn } from './transport.js';

const PAGE = { maxBatches: 10_000, maxBytes: 2 ** 20 };

const { cluster, folder, kind } = readSettings();
const peer = cluster === 'east' ? 'west' : 'east';
const store = new FileStore(cluster, join(folder, cluster), kind === 'lean' ? LEAN_ACCESS : PLAIN_ACCESS);
const server = createServer({ noDelay: true });
const connection = new Promise<Socket>((resolve) => server.once('connection', resolve));
/** The bare loop does not ask the destination for its layout. */
const destinationSegments = new Map<string, number>();
let wake: Engine['wake'];

interface Engine {
  receive: Receive<Batch>;
  wake(topic: string, segmentId: number): void;
}

function engineFor(send: Receive<Batch>): Engine {
  if (kind === 'bare') {
    const segmentsOf = (topic: string): number => destinationSegments.get(topic) ?? 1;
    return { receive: bareReceiver(store), wake: bareSender(store, cluster, send, segmentsOf) };
  }
  const options = { cluster, format, wait, now: Date.now, onError: console.error };
  if (kind === 'lean' && cluster === 'west')
    return replicateCluster(store, {}, { ...options, receivesOnlyFrom: [peer] });
  return replicateCluster(store, { [peer]: { send } }, options);
}

async function start(peerPort: number): Promise<void> {
  const engine = connection.then((socket) => engineFor(senderOn(socket)));
  receiveFrom(peer, peerPort, async (request) => (await engine).receive(request).finally(deliverNewUnits));
  wake = (await engine).wake;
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
  start,
  async create(topic, segments) {
    if (cluster === 'east') store.hide(topic);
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
    store.show(topic);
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
