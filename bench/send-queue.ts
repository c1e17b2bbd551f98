/** The time that a send queue takes for one batch, with 10,000 and with 100 batches in flight. */
import { type CopyToSend, type MessageHashes, SendQueue } from 'isthmus/send-queue';
import { byCpuTime, type Candidate, measure, type Row, rowOf } from './harness.js';

const DATA = new Uint8Array(1_000);
const MESSAGES = Array.from({ length: 100 }, (_, i) => ({ segmentHash: i * 655, bucketHash: i }));

/** Each repetition settles the oldest batch, and adds and takes a new batch. One segment takes each batch verbatim. */
function steadyQueue(inFlight: number, segments: number): Candidate {
  const queue = new SendQueue<Uint8Array, MessageHashes>({
    sourceCluster: 'east',
    segment: { segmentId: 0, createdAtMs: 1, range: { start: 0, end: 0xffff } },
    parents: [],
    decode() {
      if (segments === 1) throw new Error('a verbatim batch was decoded');
      return MESSAGES;
    },
  });
  const width = 0x10000 / segments;
  queue.start(
    Array.from({ length: segments }, (_, i) => {
      const range = { start: i * width, end: (i + 1) * width - 1 };
      return { segmentId: i, range, entryBucketSplits: [], snapshot: { producers: {} } };
    }),
  );
  const sent: CopyToSend<Uint8Array, MessageHashes>[][] = [];
  let count = 0;
  function repeat(iterations: number): void {
    for (let i = 0; i < iterations; i++, count++) {
      for (const copy of sent[count % inFlight] ?? []) queue.settle(copy, 'stored');
      queue.add({ position: { ledgerId: 0n, entryId: BigInt(count) }, data: DATA });
      sent[count % inFlight] = queue.take();
    }
    if (queue.size !== inFlight) throw new Error(`${queue.size} batches are in flight, and not ${inFlight}`);
  }
  repeat(inFlight);
  return byCpuTime(`${inFlight} in flight`, repeat);
}

export async function sendQueueRows(): Promise<Row[]> {
  const rows: Row[] = [];
  for (const [kind, segments] of Object.entries({ verbatim: 1, '100 messages in 4 parts': 4 })) {
    const [many, few] = await measure([steadyQueue(10_000, segments), steadyQueue(100, segments)]);
    if (many === undefined || few === undefined) throw new Error('nothing was measured');
    rows.push(rowOf(`send queue, ${kind}, ${many.name}`, few.name, many.medianNs, few.medianNs));
  }
  return rows;
}
