import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { ConcurrencyLimit, Sequence } from '../../src/platform/index.js';

it('a ConcurrencyLimit starts tasks in order, and never more than the limit at once', async () => {
  const limit = new ConcurrencyLimit(2);
  const started: number[] = [];
  const ends = [0, 1, 2, 3].map((id) => {
    const { promise, resolve } = Promise.withResolvers<void>();
    void limit.run(() => (started.push(id) > 0 ? promise : undefined));
    return resolve;
  });
  await nextTurn();
  expect([started, limit.size]).toEqual([[0, 1], 4]);
  ends[1]?.();
  await nextTurn();
  expect([started, limit.size]).toEqual([[0, 1, 2], 3]);
});

it('a queued task whose signal aborts never runs, and takes no slot', async () => {
  const limit = new ConcurrencyLimit(1);
  const release = await limit.acquire();
  const cancelling = new AbortController();
  const cancelled = limit.run(() => expect.unreachable(), cancelling.signal);
  cancelling.abort(new Error('cancelled'));
  await expect(cancelled).rejects.toThrow('cancelled');
  release();
  release();
  expect(limit.size).toBe(0);
});

it('a step that fails does not block the later steps of a Sequence', async () => {
  const steps = new Sequence();
  const done: string[] = [];
  const failed = steps.run(() => Promise.reject(new Error('broken')));
  void steps.run(() => nextTurn().then(() => done.push('second')));
  await expect(failed).rejects.toThrow('broken');
  await steps.settled();
  expect(done).toEqual(['second']);
});
