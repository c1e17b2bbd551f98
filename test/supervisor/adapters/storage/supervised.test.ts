import { createSupervisor } from 'isthmus';
import { createHttpCluster, createHttpExchangeHandler } from 'isthmus/adapters/http';
import { memoryStorage } from 'isthmus/adapters/memory';
import { expect, it, onTestFinished, vi } from 'vitest';
import { brokerOn, byKey, drain, numbered, upTo } from '../../../support/storage.js';

const eventually = (check: () => unknown) => vi.waitFor(check, { timeout: 60_000, interval: 10 });
const handlers = new Map<string, (request: Request) => Promise<Response>>();

async function start(cluster: string, peer: string) {
  const broker = await brokerOn(memoryStorage(), { cluster, remotes: [peer] });
  const fetch: typeof globalThis.fetch = async (url, call) =>
    (await handlers.get(peer)?.(new Request(url, call))) ?? Promise.reject(new Error('not started'));
  const other = createHttpCluster({ name: peer, url: `http://${peer}`, token: cluster, fetch });
  const supervisor = createSupervisor({ clusters: [broker, other] }, { topics: { '*': {} } });
  const copies = (name: string) => broker.openTopic(name).copyStore();
  const handler = supervisor.exchangeHandler(cluster);
  handlers.set(cluster, createHttpExchangeHandler({ cluster, credentials: { [peer]: peer }, handler, copies }));
  supervisor.start();
  onTestFinished(() => supervisor.stop());
  return broker;
}

it('a supervisor replicates a topic that is created later, follows its split, and continues when it is created again', async () => {
  const [east, west] = [await start('east', 'west'), await start('west', 'east')];
  const copy = await west.createTopic('orders');
  const consumer = await copy.subscribe('s');
  const numbers: number[] = [];
  const arrived = (count: number) =>
    eventually(async () => {
      numbers.push(...(await drain(consumer)));
      expect(byKey(numbers)).toEqual(byKey(upTo(count)));
    });
  const topic = await east.createTopic('orders');
  await topic.producer('app').send(numbered(0, 100));
  await topic.split(0);
  await topic.producer('app').send(numbered(100, 100));
  await arrived(200);
  await eventually(async () => expect((await copy.loadLayout()).active).toHaveLength(2));
  await east.deleteTopic('orders');
  await (await east.createTopic('orders')).producer('app').send(numbered(200, 100));
  await arrived(300);
}, 200_000);

it('a topic whose name is a star is replicated by the pattern that is a star', async () => {
  const [east, west] = [await start('east', 'west'), await start('west', 'east')];
  const consumer = await (await west.createTopic('*')).subscribe('s');
  await (await east.createTopic('*')).producer('app').send(numbered(0, 1));
  expect((await consumer.receive()).messages).toHaveLength(1);
});
