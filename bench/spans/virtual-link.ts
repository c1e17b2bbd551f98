/** One source on a link of 100 Mbit/s with a round trip of 80 ms, in virtual time. Each call of the store is one round trip. */
import { admitSpan, forwardLog, type SourceWindow } from 'isthmus/forwarding';
import { seededRandom } from 'isthmus/testing';
import { VirtualTime } from '../../test/support/virtual-time.js';

export const LINK_MBITS = 100;
const ONE_WAY_MS = 40;
const HEADER_BYTES = 200;
const RECORDS_OF_BATCH = 16;

export interface Load {
  readonly batchBytes: number;
  readonly totalBytes: number;
  readonly partitions: number;
  /** Each offer is delayed by a random time of up to this, so that offers overtake each other. */
  readonly jitterMs: number;
}

function linkOf({ batchBytes, totalBytes, jitterMs }: Load) {
  const time = new VirtualTime();
  const random = seededRandom(1);
  const batches = Math.ceil(totalBytes / batchBytes);
  let freeAtMs = 0;
  async function cross<Answer>(records: number, work: () => Answer): Promise<Answer> {
    const bytes = HEADER_BYTES + (records * batchBytes) / RECORDS_OF_BATCH;
    freeAtMs = Math.max(freeAtMs, time.nowMs) + (8 * bytes) / LINK_MBITS / 1_000;
    await time.wait(freeAtMs - time.nowMs + ONE_WAY_MS + random() * jitterMs);
    const answer = work();
    await time.wait(ONE_WAY_MS);
    return answer;
  }
  return { time, cross, batches, mbits: () => (8 * batches * batchBytes) / time.nowMs / 1_000 };
}

/** The Mbit/s of records with the default options, from the call to its result. Throws unless each is stored once and in order. */
export async function spanRate(load: Load): Promise<number> {
  const { time, cross, batches, mbits } = linkOf(load);
  const { partitions } = load;
  const count = batches * RECORDS_OF_BATCH;
  const host = { hashOf: (id: number) => id, positionOf: (id: number) => id, nowMs: 0 };
  const windows: SourceWindow[] = [];
  const expected = Array.from({ length: partitions }, (_, partition) => partition);
  const read = async (after: bigint) => {
    const records = Array.from({ length: RECORDS_OF_BATCH }, (_, i) => Number(after) + 1 + i);
    return { records, bytes: load.batchBytes, ended: records.at(-1) === count - 1 };
  };
  const onError = (error: Error) => {
    throw error;
  };
  await time.run(
    forwardLog<number>(
      { source: 'east', cursor: { startAfter: -1 }, read, saveCursor: () => undefined },
      {
        ...host,
        layout: () => cross(0, () => ({ partitions })),
        storeSpan: (offer) =>
          cross(offer.records.length, () => {
            const { records = [], window, answer } = admitSpan(offer, windows[offer.segmentId], host);
            windows[offer.segmentId] = window;
            for (const id of records) {
              if (id !== expected[offer.segmentId]) throw new Error(`record ${id} is out of order`);
              expected[offer.segmentId] = id + partitions;
            }
            return answer;
          }),
      },
      { wait: time.wait, onError },
    ),
  );
  if (Math.min(...expected) < count) throw new Error('records are missing');
  return mbits();
}

/** The Mbit/s of a loop with five batches in flight, which is the limit of Kafka's idempotent producer. It checks nothing. */
export async function fiveInFlightRate(load: Load): Promise<number> {
  const { time, cross, batches, mbits } = linkOf(load);
  let sent = 0;
  const send = async () => {
    while (sent++ < batches) await cross(RECORDS_OF_BATCH, () => undefined);
  };
  await time.run(Promise.all(Array.from({ length: 5 }, send)));
  return mbits();
}
