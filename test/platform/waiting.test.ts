import { describe, expect, it } from 'vitest';
import { backoffMs, withJitter } from '../../src/modules/backoff.js';
import { Backoff, pollUntil, sleepOrAbort, systemClock } from '../../src/platform/index.js';
import type { Clock } from '../../src/supervisor/ports/index.js';

const { signal } = new AbortController();
const limits = { initialMs: 100, maxMs: 1_000 };

/** A clock on which every sleep ends at once. */
function instantClock(): Clock & { readonly sleeps: number[] } {
  const sleeps: number[] = [];
  return { sleeps, now: () => sleeps.reduce((sum, ms) => sum + ms, 0), sleep: async (ms) => void sleeps.push(ms) };
}

describe('backoff', () => {
  it('the delay doubles up to the limit, for any number of retries', () => {
    expect([0, 1, 3, 4, 5_000].map((retries) => backoffMs(limits, retries))).toEqual([100, 200, 800, 1_000, 1_000]);
    expect(backoffMs({ initialMs: 0, maxMs: 10 }, 5_000)).toBe(0);
  });

  it('jitter shortens a delay by at most a half', () => {
    expect([0, 0.5, 0.999_999].map((random) => withJitter(100, random))).toEqual([100, 75, 51]);
  });

  it('a Backoff waits with jitter, and starts again after a reset', async () => {
    const clock = instantClock();
    const backoff = new Backoff(clock, limits, { next: () => 0.5 });
    await backoff.wait(signal);
    await backoff.wait(signal);
    backoff.reset();
    await backoff.wait(signal);
    expect(clock.sleeps).toEqual([75, 150, 75]);
  });
});

it('sleepOrAbort resolves when the signal aborts', async () => {
  const stopping = new AbortController();
  const slept = sleepOrAbort(systemClock, 3_600_000, stopping.signal);
  stopping.abort();
  await expect(slept).resolves.toBeUndefined();
});

describe('pollUntil', () => {
  it('polling ends with true as soon as the condition holds', async () => {
    const clock = instantClock();
    expect(await pollUntil(clock, () => clock.now() >= 20, { intervalMs: 10, signal })).toBe(true);
    expect(clock.sleeps).toEqual([10, 10]);
  });

  it('polling checks once more at the timeout, and then ends with false', async () => {
    const clock = instantClock();
    expect(await pollUntil(clock, () => false, { intervalMs: 10, timeoutMs: 25, signal })).toBe(false);
    expect(clock.sleeps).toEqual([10, 10, 5]);
  });

  it('polling rejects when the signal aborts', async () => {
    const aborted = AbortSignal.abort(new Error('stopped'));
    await expect(pollUntil(systemClock, () => false, { intervalMs: 10, signal: aborted })).rejects.toThrow('stopped');
  });
});
