/** Measures the replication latency of verbatim entries while 200 other topics re-batch, with the program's default limits. */
import { setTimeout as sleep } from 'node:timers/promises';
import { createLayout, createReplicator, defaultCodecs, type EntrySource, type Replicator, SharedLimit } from 'isthmus';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { DivisionThreads } from '../src/supervisor/runtime/division/threads.js';
import { batchEntry, singleEntry } from './entries.js';
import { type Row, rowOf } from './harness.js';

const TOPICS = 200;
const BATCHES = 50;
/** Messages per batch, for a typical and for a large batch. Each message has 200 bytes. */
const MESSAGES = [500, 5_000];
/** The pause between two latency samples. */
const INTERVAL_MS = 5;
const MEASURED_MS = 10_000;
const START_MS = 3_000;
const coarse = createLayout({ segments: 1, buckets: 1, nowMs: 0 });
const fine = createLayout({ segments: 4, buckets: 4, nowMs: 0 });
const asIs = (head: Uint8Array) => ({ head, payload: new Uint8Array(0) });

export async function stormRows(): Promise<Row[]> {
  const codecs = await defaultCodecs();
  const threads = DivisionThreads.open((error) => {
    throw error;
  });
  await latencyNs();
  const alone = await latencyNs();
  const rows: Row[] = [];
  for (const messages of MESSAGES) {
    const source = new MemoryTopic({ cluster: 'a', layout: coarse });
    const batch = asIs(batchEntry(messages, 200, 'lz4', codecs));
    for (let i = 0; i < BATCHES; i++) source.append(0, batch);
    const slowPath = new SharedLimit({ bytesPerSecond: 16 * 1024 * 1024, slots: 1 });
    const storm = Array.from({ length: TOPICS }, () =>
      replicator(source, new MemoryTopic({ cluster: 'b', layout: fine }), slowPath),
    );
    await sleep(START_MS);
    const during = await latencyNs();
    await Promise.all(storm.map((one) => one.stop()));
    const measure = `99th percentile of the latency while ${TOPICS} other topics divide batches of ${messages} messages`;
    rows.push(rowOf(measure, 'without these topics', during, alone));
  }
  threads?.close();
  return rows;

  /** Returns the 99th percentile of the time between writing an entry and storing its copy, in nanoseconds. */
  async function latencyNs(): Promise<number> {
    const source = new MemoryTopic({ cluster: 'a', layout: coarse });
    const target = new MemoryTopic({ cluster: 'b', layout: coarse });
    const one = replicator(source, target);
    const entry = asIs(singleEntry(1024));
    const waits: number[] = [];
    for (const endMs = performance.now() + MEASURED_MS; performance.now() < endMs;) {
      // Measure from the time at which the timer should fire, so that the latency includes event loop delay.
      const dueMs = performance.now() + INTERVAL_MS;
      await sleep(INTERVAL_MS);
      source.append(0, entry);
      while (target.entries(0).length <= waits.length) await new Promise(setImmediate);
      waits.push(performance.now() - dueMs);
    }
    await one.stop();
    const sorted = waits.sort((a, b) => a - b);
    return (sorted[Math.floor(sorted.length * 0.99)] ?? Number.NaN) * 1e6;
  }

  function replicator(from: MemoryTopic, to: MemoryTopic, slowPath?: SharedLimit): Replicator {
    const cursors = new MemoryTopic({ cluster: 'c', layout: coarse }).cursors('b');
    const ports = { source: overNetwork(from), remote: to.remote('a'), cursors };
    const one = createReplicator(slowPath === undefined ? ports : { ...ports, slowPath, threads }, { codecs });
    one.start();
    return one;
  }
}

function overNetwork(topic: MemoryTopic): EntrySource {
  const source = topic.source('b');
  return {
    ...source,
    acknowledged: async () => undefined,
    acknowledge: async () => undefined,
    async read(segmentId, after, options) {
      await new Promise(setImmediate);
      return source.read(segmentId, after, options);
    },
  };
}
