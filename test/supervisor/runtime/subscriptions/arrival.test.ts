import { expect, it } from 'vitest';
import { systemClock } from '../../../../src/platform/index.js';
import { memoryStorage } from '../../../../src/supervisor/adapters/memory/index.js';
import { openBroker } from '../../../../src/supervisor/adapters/storage/index.js';
import { waitForArrivals } from '../../../../src/supervisor/runtime/subscriptions/arrival.js';

it('a switch waits for messages whose replication has not started', async () => {
  const open = (cluster: string) => openBroker(memoryStorage(), { cluster, remotes: [] });
  const [a, b] = [await open('a'), await open('b')];
  await b.createTopic('orders');
  await (await a.createTopic('orders')).producer('shop').send([{ payload: new Uint8Array(1) }]);
  const waiting = new AbortController();
  const arrived = waitForArrivals('b', {
    topic: { cluster: (name) => (name === 'a' ? a : b).subscriptions('orders'), directions: () => [['a', 'b']] },
    clock: systemClock,
    signal: waiting.signal,
    onWaiting: (text) => waiting.abort(new Error(text)),
  });
  await expect(arrived).rejects.toThrow();
  expect(String(waiting.signal.reason)).toContain('the replication has not started');
});
