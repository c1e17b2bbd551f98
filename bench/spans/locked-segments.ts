/** Twelve backlogs go to segments that each take one transaction at a time, as databases do, in virtual time. */
import { admitSpans, type forwardTopic, type SourceWindow, type SpanOffer } from 'isthmus/forwarding';
import { VirtualTime } from '../../test/support/virtual-time.js';

const MIB = 2 ** 20;
const RECORD_BYTES = 2 ** 14;
const SHARDS = 12;
const READ_MS = 5;
const WARM_UP_MS = 5_000;
const MEASURE_MS = 3_000;

/** A transaction arrives after `linkMs`, and then locks its segment for `commitMs`, and for `msPerMib` more. */
const STORES = {
  'slow commits': { linkMs: 0, commitMs: 50, msPerMib: 20 },
  'slow disks': { linkMs: 0, commitMs: 10, msPerMib: 50 },
  'a long link': { linkMs: 100, commitMs: 0, msPerMib: 0 },
};

export interface SegmentLoad {
  readonly store: keyof typeof STORES;
  readonly partitions: number;
  /** With a limit, the reads also give the sizes of their records, as those from Kafka do. */
  readonly maxJoinedBytes?: number;
}

/** Returns the stored MiB a second. `forward` can be the loop of a release. */
export async function segmentRate(forward: typeof forwardTopic, load: SegmentLoad): Promise<number> {
  const { partitions, maxJoinedBytes } = load;
  const { linkMs, commitMs, msPerMib } = STORES[load.store];
  const time = new VirtualTime();
  const format = { hashOf: (id: number) => id, positionOf: (id: number) => id, nowMs: 0 };
  const windows = new Map<string, SourceWindow>();
  const freeAtMs: number[] = [];
  let storedMib = 0;

  async function read(after: bigint, maxBytes: number) {
    await time.wait(READ_MS);
    const length = Math.max(1, Math.floor(maxBytes / RECORD_BYTES));
    const records = Array.from({ length }, (_, i) => Number(after) + 1 + i);
    const recordBytes = maxJoinedBytes === undefined ? undefined : records.map(() => RECORD_BYTES);
    return { records, bytes: length * RECORD_BYTES, recordBytes };
  }

  async function storeSpans(segmentId: number, offers: readonly SpanOffer<number>[], sources: readonly string[]) {
    const startMs = Math.max(time.nowMs + linkMs, freeAtMs[segmentId] ?? 0);
    freeAtMs[segmentId] = startMs + commitMs + Math.round(msPerMib * mibOf(offers));
    await time.wait(freeAtMs[segmentId] - time.nowMs);
    const before = sources.flatMap((source) => windows.get(`${segmentId} ${source}`) ?? []);
    const admitted = admitSpans(offers, before, format);
    for (const window of admitted.windows) windows.set(`${segmentId} ${window.source}`, window);
    if (time.nowMs > WARM_UP_MS) storedMib += mibOf(admitted.batches);
    return admitted.answers;
  }

  const shards = Array.from({ length: SHARDS }, (_, i) => ({ source: `s${i}`, cursor: { startAfter: -1 }, read }));
  const destination = { ...format, layout: async () => ({ partitions }), storeSpans };
  const onError = (error: Error) => {
    throw error;
  };
  const copying = forward(() => shards, destination, { wait: time.wait, onError, maxJoinedBytes });
  await time.run(Promise.race([copying, time.wait(WARM_UP_MS + MEASURE_MS)]));
  return (1_000 * storedMib) / MEASURE_MS;
}

function mibOf(batches: readonly { readonly records: readonly number[] }[]): number {
  return batches.reduce((sum, { records }) => sum + (records.length * RECORD_BYTES) / MIB, 0);
}
