/** Runs the broker on a storage and the HTTP adapter of the last release beside today's. */
import { join } from 'node:path';
import { memoryStorage } from 'isthmus/adapters/memory';
import { expect, it, onTestFinished } from 'vitest';
import { installRelease, LAST_RELEASE } from '../../scripts/releases.js';
import { brokerOn, byKey, drain, numbered, upTo } from '../support/storage.js';
import { type Side, storagePair } from '../support/storage-pair.js';

const dist = join(await installRelease(LAST_RELEASE), 'node_modules/isthmus/dist');
const modules = ['.', 'adapters/http', 'adapters/storage', 'adapters/memory'].map(
  (name) => import(join(dist, name, 'index.js')),
);
const sdk: NonNullable<Side['sdk']> & { memoryStorage: typeof memoryStorage } = Object.assign(
  {},
  ...(await Promise.all(modules)),
);

it('a cluster of the release and one of today replicate to each other over HTTP, and follow a split', async () => {
  const { east, west, start, stop } = await storagePair(
    { storage: sdk.memoryStorage(), sdk },
    { storage: sdk.memoryStorage() },
  );
  onTestFinished(stop);
  const topics = [await east.broker.createTopic('orders'), await west.broker.createTopic('orders')] as const;
  const readers = await Promise.all(
    topics.map(async (topic) => ({ consumer: await topic.subscribe('s'), numbers: [] as number[] })),
  );
  start();
  for (const [round, topic] of [...topics, ...topics].entries()) {
    if (round === 2) await topic.split(0);
    await topic.producer('app').send(numbered(round * 50, 50));
    for (const { consumer, numbers } of readers) {
      await expect.poll(async () => numbers.push(...(await drain(consumer)))).toBe(round * 50 + 50);
    }
  }
  expect(readers.map(({ numbers }) => byKey(numbers))).toEqual(Array(2).fill(byKey(upTo(200))));
  expect(west.eventsOf('failed')).toEqual([]);
});

it('a process of the release and one of today share a storage, with its sequence numbers and subscriptions', async () => {
  const storage = memoryStorage();
  const today = await (await brokerOn(storage)).createTopic('orders');
  const release = (await sdk.openBroker(storage, { cluster: 'east', remotes: [] })).openTopic('orders');
  const numbers: number[] = [];
  for (const round of upTo(4)) {
    const [first, second] = round % 2 === 0 ? [today, release] : [release, today];
    for (const topic of [first, second])
      await topic.producer('app').send(numbered(round * 50, 50), { sequence: round + 1 });
    await first.split((await first.loadLayout()).active[0]?.segmentId ?? -1);
    numbers.push(...(await drain(await second.subscribe('s'))));
    await first.prune();
  }
  expect(byKey(numbers)).toEqual(byKey(upTo(200)));
});

it('if the release deletes a topic and creates it again, all numbered sends of many producers are stored', async () => {
  const storage = memoryStorage();
  const today = await (await brokerOn(storage)).createTopic('orders');
  const release = await sdk.openBroker(storage, { cluster: 'east', remotes: [] });
  const sendAll = () =>
    Promise.all(upTo(50).map((i) => today.producer(`${i}`.padEnd(150, '.')).send(numbered(i, 1), { sequence: 1 })));
  await sendAll();
  await release.deleteTopic('orders');
  await release.createTopic('orders');
  await sendAll();
  expect((await drain(await today.subscribe('s'))).toSorted((a, b) => a - b)).toEqual(upTo(50));
});
