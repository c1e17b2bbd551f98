import { setImmediate as turn, setTimeout as wait } from 'node:timers/promises';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { newStage } from './stage.js';

const BATCHES = 96_000;

/** East has only copies from north, so the loop passes them without a request. Its store answers without I/O. */
function withCopies(segments: number, count = BATCHES, bytes = 10) {
  const stage = newStage(Array.from({ length: segments - 1 }, (_, i) => (i + 1) * 1_000));
  const data = [{ key: 'anna', value: '', origin: 'north', bytes }];
  const seen = { batches: 0, mostInOneTurn: 0 };
  let inTurn = 0;
  stage.faults.read = async (_, after, maxBatches) => {
    const first = Number(after?.entryId ?? -1n) + 1;
    const length = Math.max(0, Math.min(maxBatches, count / segments - first));
    if (inTurn === 0) setImmediate(() => (inTurn = 0));
    inTurn += length;
    seen.batches += length;
    seen.mostInOneTurn = Math.max(seen.mostInOneTurn, inTurn);
    return Array.from({ length }, (_, i) => ({
      position: { ledgerId: 1n, entryId: BigInt(first + i) },
      data,
      isCopy: true,
    }));
  };
  return { stage, seen };
}

afterEach(() => void vi.useRealTimers());

describe('a loop on a store that answers without I/O', () => {
  it.each([1, 16])('lets the event loop run while it passes the copies of %i segments', async (segments) => {
    const { stage, seen } = withCopies(segments);
    const loop = stage.start({ wait });
    await vi.waitUntil(() => loop.status().isCaughtUp, { timeout: 60_000 });
    loop.stop();
    await loop.done;
    expect(seen.batches).toBeGreaterThanOrEqual(BATCHES);
    expect(seen.mostInOneTurn).toBeLessThan(BATCHES / 3);
  });

  it('lets the event loop run if the first timer of a pause is due at once', async () => {
    const { stage, seen } = withCopies(1, 32_000);
    let waitedAt = 0;
    const loop = stage.start({
      async wait(ms) {
        const hasWorked = ms === 1 && waitedAt < seen.batches;
        if (hasWorked) waitedAt = seen.batches;
        else await (ms === 1 ? turn() : wait(ms));
      },
    });
    await vi.waitUntil(() => loop.status().isCaughtUp, { timeout: 60_000 });
    loop.stop();
    await loop.done;
    expect(seen.mostInOneTurn).toBeLessThan(16_000);
  });

  it('reads fewer batches in one turn if they are large', async () => {
    const { stage, seen } = withCopies(1, 500, 2 ** 20);
    const loop = stage.start();
    await stage.pass(99);
    expect(loop.status().isCaughtUp).toBe(true);
    expect(seen.mostInOneTurn).toBeLessThan(40);
  });

  it('pauses under fake timers too, and needs no tick to go on', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout'] });
    const { stage, seen } = withCopies(1);
    const loop = stage.start({ wait: (ms) => new Promise((resolve) => setTimeout(resolve, ms)) });
    await vi.advanceTimersByTimeAsync(0);
    expect(seen.batches).toBeLessThan(BATCHES / 3);
    await vi.advanceTimersByTimeAsync(99);
    expect(loop.status().isCaughtUp).toBe(true);
  });

  it('rejects `done` if the wait of such a pause fails', async () => {
    const { stage } = withCopies(1);
    const loop = stage.start({ wait: (ms) => (ms < 100 ? Promise.reject(new Error('no timer')) : wait(ms)) });
    await expect(loop.done).rejects.toThrow('no timer');
  });
});
