import { expect, it } from 'vitest';
import { newStage } from './stage.js';

const MOST_COPIES = 2 ** 20;

// This test needs 1.7 GB of memory.
it.runIf(process.env.ISTHMUS_CASES === 'all')(
  'a loop with very high limits puts no more copies into a request than a receiver accepts',
  async () => {
    const stage = newStage();
    const data = [{ key: 'anna', value: '', origin: 'east' }];
    const total = MOST_COPIES + 100;
    stage.faults.read = async (_, after, maxBatches) => {
      const first = after?.ledgerId === 1n ? Number(after.entryId) + 1 : 0;
      return Array.from({ length: Math.min(maxBatches, total - first) }, (_, i) => {
        return { position: { ledgerId: 1n, entryId: BigInt(first + i) }, data, isCopy: false };
      });
    };
    const counts: number[] = [];
    stage.faults.store = async ({ copies }) => {
      counts.push(copies.length);
      // The loop reads all batches while its first request is in flight.
      await stage.time.wait(1_000);
      return [{ segmentId: 0, answers: copies.map(() => 'stored' as const) }];
    };
    const loop = stage.start({ maxRequestBytes: 2 ** 30, maxBytesInFlight: 2 ** 30 });
    await stage.pass(1_100);
    loop.stop();
    expect(counts.slice(1)).toEqual([MOST_COPIES]);
  },
  300_000,
);
