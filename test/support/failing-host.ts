/**
 * An application whose storages fail now and then, and whose callbacks throw, while two clusters replicate over HTTP. It prints
 * what the library has left in its process after a stop.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { BrokerStorage } from 'isthmus';
import { memoryStorage } from 'isthmus/adapters/memory';
import { numbered, upTo } from './storage.js';
import { storagePair } from './storage-pair.js';

const listeners = () => process.eventNames().map((name) => `${String(name)} ${process.listenerCount(name as 'exit')}`);
const before = listeners();
let [calls, period] = [0, Number.POSITIVE_INFINITY];

function failing(): BrokerStorage {
  const inner = memoryStorage();
  const step = <T>(call: () => Promise<T>) => (++calls % period === 0 ? Promise.reject(new Error('down')) : call());
  return {
    get: (...call) => step(() => inner.get(...call)),
    read: (...call) => step(() => inner.read(...call)),
    update: (...call) => step(() => inner.update(...call)),
  };
}

const onError = () => Promise.reject(new Error('a bug in a callback'));
const side = () => ({ storage: failing(), broker: { pollMs: 5, leaseMs: 500 }, handler: { onError } });
const { east, west, start, stop } = await storagePair(side(), side());
const topics = [await east.broker.createTopic('orders'), await west.broker.createTopic('orders')];
start();
for (period of [Number.POSITIVE_INFINITY, 23, 11, 5, 2, 1]) {
  for (const i of upTo(30)) {
    await Promise.allSettled(topics.map((topic) => topic.producer('app').send(numbered(i, 5))));
    await Promise.allSettled([east.supervisor.prune(), i === 10 && topics[0]?.split(0), sleep(10)]);
  }
}
await stop();
await sleep(100);
const timers = process.getActiveResourcesInfo().filter((name) => name === 'Timeout');
console.log(JSON.stringify({ listeners: listeners().filter((one) => !before.includes(one)), timers }));
