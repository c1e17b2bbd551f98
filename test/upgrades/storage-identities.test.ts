/** The names of clusters in requests, and the fingerprints of sends, between the last release and today's code. */
import { join } from 'node:path';
import { memoryStorage } from 'isthmus/adapters/memory';
import { expect, it, onTestFinished } from 'vitest';
import { installRelease, LAST_RELEASE } from '../../scripts/releases.js';
import { brokerOn, drain, numbered, upTo } from '../support/storage.js';
import { type Side, storagePair } from '../support/storage-pair.js';

const dist = join(await installRelease(LAST_RELEASE), 'node_modules/isthmus/dist');
const modules = ['.', 'adapters/http', 'adapters/storage'].map((name) => import(join(dist, name, 'index.js')));
const sdk: NonNullable<Side['sdk']> = Object.assign({}, ...(await Promise.all(modules)));

it('a cluster of the release and one of today exchange copies and layouts in both directions', async () => {
  const { east, west, start, stop } = await storagePair(
    { storage: memoryStorage(), sdk },
    { storage: memoryStorage() },
  );
  onTestFinished(stop);
  const topics = [await east.broker.createTopic('orders'), await west.broker.createTopic('orders')];
  start();
  for (const [i, topic] of topics.entries()) {
    await topic.producer('app').send(numbered(i, 1));
    await topic.split((await topic.loadLayout()).active[0]?.segmentId ?? -1);
    for (const one of topics) await expect.poll(async () => (await one.loadLayout()).active.length).toBe(i + 2);
  }
  for (const { supervisor } of [east, west]) await supervisor.untilReplicated('orders');
  for (const topic of topics) expect((await drain(await topic.subscribe('s'))).sort()).toEqual([0, 1]);
});

it('a process of today accepts the retry of each send of the release, also in a recreated topic', async () => {
  const storage = memoryStorage();
  const today = await (await brokerOn(storage)).createTopic('orders');
  const broker = await sdk.openBroker(storage, { cluster: 'east', remotes: [] });
  await today.producer('app').send(numbered(99, 1), { sequence: 1 });
  await broker.deleteTopic('orders');
  const release = await broker.createTopic('orders');
  for (const i of upTo(4))
    await (i % 2 === 0 ? release : today).producer('app').send(numbered(i, 1), { sequence: i + 1 });
  for (const i of upTo(4)) await today.producer('app').send(numbered(i, 1), { sequence: i + 1 });
  expect(await drain(await release.subscribe('s'))).toEqual(upTo(4));
});
