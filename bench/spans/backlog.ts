/** Forwards a backlog in reads of ten records to 256 partitions, which are slower than the log and keep only their windows. */
import { setImmediate as turn, setTimeout as wait } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { admitSpan, forwardLog, hashKey, type SourceWindow } from 'isthmus/forwarding';

/** About 1 kB on the heap, filled with the position of the record. */
type Numbers = readonly number[];

/** `heapBytes` is the largest of ten samples, each after a garbage collection. */
export async function backlogCost(reads: number): Promise<{ writes: number; heapBytes: number }> {
  setFlagsFromString('--expose-gc');
  const collect: () => void = runInNewContext('gc');
  const host = { hashOf: ([id]: Numbers) => hashKey(`${id}`), positionOf: ([id = 0]: Numbers) => id, nowMs: 0 };
  const windows: SourceWindow[] = [];
  const cost = { writes: 0, heapBytes: 0 };
  const read = async (after: bigint) => {
    const first = Number(after) + 1;
    if (first % reads === 0) {
      collect();
      cost.heapBytes = Math.max(cost.heapBytes, process.memoryUsage().heapUsed);
    }
    const records = Array.from({ length: 10 }, (_, i) => Array<number>(125).fill(first + i));
    return { records, bytes: 10_000, ended: first === 10 * (reads - 1) };
  };
  await forwardLog<Numbers>(
    { source: 'east', cursor: { startAfter: -1 }, read, saveCursor: () => undefined },
    {
      ...host,
      layout: async () => ({ partitions: 256 }),
      async storeSpan(offer) {
        await turn();
        cost.writes++;
        const { window, answer } = admitSpan(offer, windows[offer.segmentId], host);
        windows[offer.segmentId] = window;
        return answer;
      },
    },
    // Without joining, the writes are those of a log that is up to date.
    { wait, onError: console.error, maxJoinedBytes: 0 },
  );
  return cost;
}
