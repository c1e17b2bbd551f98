/** One source on a link of 100 Mbit/s with a round trip of 80 ms, in virtual time. Each call of the store is one round trip. */
import { admitSpans, forwardLog, forwardTopic, type SourceWindow, type SpanOffer } from 'isthmus/forwarding';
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
  async function cross<Answer>(
    offers: readonly { records: { length: number } }[],
    work: () => Answer,
  ): Promise<Answer> {
    const records = offers.reduce((sum, offer) => sum + offer.records.length, 0);
    const bytes = HEADER_BYTES * offers.length + (records * batchBytes) / RECORDS_OF_BATCH;
    freeAtMs = Math.max(freeAtMs, time.nowMs) + (8 * bytes) / LINK_MBITS / 1_000;
    await time.wait(freeAtMs - time.nowMs + ONE_WAY_MS + random() * jitterMs);
    const answer = work();
    await time.wait(ONE_WAY_MS);
    return answer;
  }
  return { time, cross, batches, mbits: () => (8 * batches * batchBytes) / time.nowMs / 1_000 };
}

/** The Mbit/s of records with the default options, from the call to the last answer. Throws unless each is stored once and in order. */
export async function spanRate(load: Load, loop: 'forwardLog' | 'forwardTopic' = 'forwardLog'): Promise<number> {
  const { time, cross, batches, mbits } = linkOf(load);
  const { partitions } = load;
  const count = batches * RECORDS_OF_BATCH;
  const host = { hashOf: (id: number) => id, positionOf: (id: number) => id, nowMs: 0 };
  const windows: SourceWindow[][] = [];
  const expected = Array.from({ length: partitions }, (_, partition) => partition);
  const read = async (after: bigint) => {
    const records = Array.from({ length: RECORDS_OF_BATCH }, (_, i) => Number(after) + 1 + i);
    return { records, bytes: load.batchBytes, ended: records.at(-1) === count - 1 };
  };
  const signal = { aborted: false };
  let rate = 0;
  async function storeSpans(segmentId: number, offers: readonly SpanOffer<number>[]) {
    const { answers, isLast } = await cross(offers, () => {
      const admitted = admitSpans(offers, windows[segmentId] ?? [], host);
      if (admitted.windows.length > 0) windows[segmentId] = [...admitted.windows];
      for (const id of admitted.batches.flatMap(({ records }) => records)) {
        if (id !== expected[segmentId]) throw new Error(`record ${id} is out of order`);
        expected[segmentId] = id + partitions;
      }
      return { answers: admitted.answers, isLast: Math.min(...expected) >= count };
    });
    if (isLast && !signal.aborted) rate = mbits();
    signal.aborted ||= isLast;
    return answers;
  }
  const destination = {
    ...host,
    layout: () => cross([], () => ({ partitions })),
    storeSpans,
    storeSpan: async (offer: SpanOffer<number>) => (await storeSpans(offer.segmentId, [offer]))[0] ?? 'sealed',
  };
  const onError = (error: Error) => {
    throw error;
  };
  const log = { source: 'east', cursor: { startAfter: -1 }, read, saveCursor: () => undefined };
  const options = { wait: time.wait, onError, signal };
  await time.run<unknown>(
    loop === 'forwardLog'
      ? forwardLog<number>(log, destination, options)
      : forwardTopic(() => [log], destination, options),
  );
  if (rate === 0) throw new Error('records are missing');
  return rate;
}

/** The Mbit/s of a loop with five batches in flight, which is the limit of Kafka's idempotent producer. It checks nothing. */
export async function fiveInFlightRate(load: Load): Promise<number> {
  const { time, cross, batches, mbits } = linkOf(load);
  let sent = 0;
  const send = async () => {
    while (sent++ < batches) await cross([{ records: { length: RECORDS_OF_BATCH } }], () => undefined);
  };
  await time.run(Promise.all(Array.from({ length: 5 }, send)));
  return mbits();
}
