/** 1,000 busy topics and two peers, of which west is down for ten minutes, and then catches up. */
import type { Peer } from 'isthmus/replication';
import { newStage, type StageCluster } from '../../test/replication/cluster/stage.js';
import type { Row } from '../harness.js';
import { checkCopied, goalRow, liveHeapBytes, longestDelayMs, timeUntil, topicNames } from './measures.js';

const TOPICS = topicNames(1_000);
const BATCH = Buffer.alloc(10_000, 'x').toString();
/** Each topic gets a batch so often. That keeps all loops open. */
const WRITE_EVERY_MS = 2_500;
const STEP_MS = 100;
const TIMEOUT_MS = 30_000;
const MINUTES = 10;

/** The stores share one string, so that the backlog takes little memory. A read returns new strings, as a database does. */
function readNewStrings({ store }: StageCluster): void {
  const topic = store.topic.bind(store);
  store.topic = (name) => {
    const reads = topic(name);
    return {
      ...reads,
      async read(...args) {
        const { batches, deletedUpTo } = await reads.read(...args);
        return { batches: batches.map((one) => ({ ...one, data: Buffer.from(one.data).toString() })), deletedUpTo };
      },
    };
  };
}

function peerOf(east: StageCluster, name: string): Peer<string> {
  const route = east.to(name);
  route.delayMs = 20;
  return {
    async send(request) {
      const response = await route.send({ ...request, batches: request.batches.map(() => BATCH) });
      // This use keeps the batches in memory until the response, as a transport does.
      if (request.batches.some(({ length }) => length !== BATCH.length)) throw new Error('a batch has changed');
      return response;
    },
  };
}

export async function outageRows(): Promise<Row[]> {
  const stage = newStage(['east', 'west', 'north']);
  const { east, west, north } = stage;
  const toWest = east.to('west');
  readNewStrings(east);
  for (const topic of TOPICS) east.create(topic);
  const emptyBytes = liveHeapBytes();
  east.start({}, { west: peerOf(east, 'west'), north: peerOf(east, 'north') });
  await timeUntil(stage, () => east.replication.status().health === 'healthy');

  let writes = 0;
  const storedBatches = () => writes + (copiedBytes('west') + copiedBytes('north')) / BATCH.length;
  const copiedBytes = (peer: string) => east.peerStatus(peer)?.verbatim.bytes ?? 0;
  const samples: { heapBytes: number; batches: number }[] = [];
  async function busyFor(ms: number): Promise<void> {
    for (let passedMs = 0; passedMs < ms; passedMs += STEP_MS) {
      for (let i = 0; i < (TOPICS.length * STEP_MS) / WRITE_EVERY_MS; i++) {
        east.produce(TOPICS[writes++ % TOPICS.length] as string, BATCH);
      }
      await stage.pass(STEP_MS);
    }
    samples.push({ heapBytes: liveHeapBytes(), batches: storedBatches() });
  }

  await busyFor(10_000);
  // At first each request hangs until its timeout, which costs the most memory. Later each fails at once, which costs the most requests.
  toWest.before = () => stage.time.wait(TIMEOUT_MS).then(() => Promise.reject(new Error('timeout')));
  const most = { requests: 0, reports: 0 };
  for (let minute = 0; minute < MINUTES; minute++) {
    toWest.isDown = minute >= 2;
    const before = { requests: toWest.requests, reports: east.reports.length };
    const samplesInMinute = minute < 2 ? 6 : 1;
    for (let i = 0; i < samplesInMinute; i++) await busyFor(60_000 / samplesInMinute);
    most.requests = Math.max(most.requests, toWest.requests - before.requests);
    most.reports = Math.max(most.reports, east.reports.length - before.reports);
  }

  const inOutage = samples.length;
  toWest.isDown = false;
  toWest.before = undefined;
  const backAtMs = stage.time.nowMs;
  while (copiedBytes('west') < (writes - TOPICS.length) * BATCH.length) {
    if (stage.time.nowMs - backAtMs > MINUTES * 60_000) throw new Error('west does not catch up');
    await busyFor(2_000);
  }
  const catchUpMs = stage.time.nowMs - backAtMs;
  await stage.settle(east.replication.untilAllCopied());

  // The stores are in the same heap, so their growth is taken out of each sample.
  const batches = storedBatches();
  east.stop();
  await stage.pass(60_000);
  const bytesPerBatch = (liveHeapBytes() - emptyBytes) / batches;
  const heaps = samples.map((sample) => sample.heapBytes - emptyBytes - sample.batches * bytesPerBatch);
  checkCopied(east, west, TOPICS);
  return [
    goalRow('outage: highest heap', Math.max(...heaps.slice(0, inOutage)), 128e6, 'bytes'),
    goalRow('outage: most requests in a minute', most.requests, 60, 'count'),
    goalRow('outage: most reports in a minute', most.reports, 10, 'count'),
    goalRow('outage: longest delay to the other peer', longestDelayMs(east, north, TOPICS) * 1e6, 1e9),
    goalRow('outage: highest heap in the catch-up', Math.max(...heaps.slice(inOutage)), 128e6, 'bytes'),
    goalRow('outage: catch-up', catchUpMs * 1e6, 0),
  ];
}
