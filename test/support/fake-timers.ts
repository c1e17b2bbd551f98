/** Runs the programs of a host whose tests have stopped the timers, on today's code and on the last release. */
import { join } from 'node:path';
import type { BrokerStorage } from 'isthmus';
import type { openBroker } from 'isthmus/adapters/storage';
import { onTestFinished, vi } from 'vitest';
import { installRelease, LAST_RELEASE } from '../../scripts/releases.js';
import { drain, numbered } from './storage.js';

/** Returns the rows for `describe.each`: today's exports, and those of the same folders of `dist` in the release. */
export async function bothVersions<Sdk>(today: Sdk, folders: readonly string[]): Promise<[string, Sdk][]> {
  const dist = join(await installRelease(LAST_RELEASE), 'node_modules/isthmus/dist');
  const released = await Promise.all(folders.map((folder) => import(join(dist, folder, 'index.js'))));
  return [
    ['the last release', Object.assign({}, ...released)],
    ['today', today],
  ];
}

/** The clients of HTTP and Pulsar have always needed `setImmediate`, to join the requests of one turn of the event loop. */
export const BUT_IMMEDIATES: Parameters<typeof vi.useFakeTimers>[0] = {
  toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'Date', 'performance'],
};

/** No timer fires until the test ends. */
export function stopTimers(options?: Parameters<typeof vi.useFakeTimers>[0]): void {
  vi.useFakeTimers(options);
  onTestFinished(() => void vi.useRealTimers());
}

/** Sends the messages 0 to 2 through a broker, prunes them, and returns those that a consumer has got. */
export async function sendThrough(sdk: { openBroker: typeof openBroker }, storage: BrokerStorage): Promise<number[]> {
  const topic = await (await sdk.openBroker(storage, { cluster: 'east', remotes: [] })).createTopic('orders');
  const consumer = await topic.subscribe('billing');
  await topic.producer('shop').send(numbered(0, 3), { sequence: 1 });
  const received = await drain(consumer);
  await topic.prune();
  return received;
}
