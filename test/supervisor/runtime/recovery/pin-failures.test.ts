import { createLayout } from 'isthmus';
import { expect, it } from 'vitest';
import { keepPin } from '../../../../src/supervisor/runtime/recovery/pins.js';
import { Pacing } from '../../../../src/supervisor/runtime/replicator/pacing.js';
import { HandClock } from '../../../support/hand-clock.js';

it('a failed update of the pin is retried while the remote is idle, so that its report ends', async () => {
  const clock = new HandClock();
  const layout = createLayout({ segments: 1, buckets: 1, nowMs: 1 });
  const updates: (string | undefined)[] = [];
  const load = async () => (updates.length === 0 ? Promise.reject(new Error('no answer')) : new Map());
  const pin = { whileIdle: () => new Promise(() => undefined), move: async () => undefined };
  const stopping = new AbortController();
  const keeping = keepPin(pin as never, 5_000, {
    ...{ clock, signal: stopping.signal, pacing: new Pacing(clock, () => updates.length > 0) },
    ...{ records: new Map(), drivers: new Map(), cursors: { load }, isMove: false },
    ...{ sourceLayout: () => layout, remoteLayout: () => layout },
    onUpdate: (failure: string | undefined) => updates.push(failure),
  } as never);
  for (let step = 0; step < 30; step++) {
    clock.advance(5_000);
    await new Promise(setImmediate);
  }
  expect(updates).toEqual(['no answer', undefined]);
  stopping.abort();
  await expect(keeping).rejects.toBe(stopping.signal.reason);
});
