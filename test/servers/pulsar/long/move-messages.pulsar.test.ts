/** A move from Pulsar 4.0 to 5.0 corrupts, skips and withholds no message: chunks, transactions, compaction, and times. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Cluster, type Clusters, openClusters, openOldCluster } from '../../../../scripts/real-brokers/brokers.js';
import { isCaughtUp } from '../../../../scripts/real-brokers/replicator.js';
import type { Application } from '../judge/application.js';
import { CLIENTS, Judge, numbered, numbersOf } from '../judge/index.js';
import { cutOverAll, expectCall, startMoves } from '../move-stage.js';

const judge = new Judge();
let opened: Clusters[] = [];
let from: Cluster;
let to: Cluster;

beforeAll(async () => {
  opened = await Promise.all([openOldCluster(), openClusters(1, { transactions: true })]);
  [from, to] = opened.flatMap(({ all }) => all) as [Cluster, Cluster];
});
afterAll(() => Promise.all([judge.close(), ...opened.map((clusters) => clusters.stop())]));

const range = (first: number, end: number) => numbersOf(numbered(first, end));

it('chunked messages of 16 partitions arrive whole in 1 and in 3, and verify agrees', async () => {
  const moves = { one: { partitions: 1 }, three: { partitions: 3, hash: 'java' } };
  const topics = Object.keys(moves);
  const seen = await judge.expectSame({
    ...{ client: 'java', from, to },
    async before(app) {
      for (const topic of topics) {
        await app.create(topic, 16, ['app']);
        const messages = numbered(0, 160, 80).map((message) => ({ ...message, bytes: 30_000 }));
        await app.send(topic, messages, { chunkBytes: 10_240 });
      }
    },
    async move(source, destination) {
      const isthmus = await startMoves(source, destination, moves);
      await cutOverAll(isthmus, 2);
      await expectCall(isthmus, `verify ${source.nameOf('three')}`, 0, '480 messages');
    },
    after: (app) => Promise.all(topics.map((topic) => app.consume(topic, 'app', { atLeast: 160 }))),
  });

  expect(seen.map(numbersOf)).toEqual([range(0, 160), range(0, 160)]);
});

it('a chunk of the Python client, which has the largest size that the broker allows, is moved', async () => {
  const seen = await judge.expectSame({
    ...{ client: 'python', from, to },
    async before(app) {
      await app.create('orders', 2, ['app']);
      const messages = numbered(0, 4).map((message) => ({ ...message, bytes: 6_000_000 }));
      await app.send('orders', messages, { chunkBytes: 1 });
    },
    move: async (source, destination) =>
      cutOverAll(await startMoves(source, destination, { orders: { partitions: 1 } })),
    after: (app) => app.consume('orders', 'app', { atLeast: 4 }),
  });

  expect(numbersOf(seen)).toEqual(range(0, 4));
});

it.for([
  ['abort', range(0, 15)],
  ['commit', range(2, 15)],
] as const)('a cut-over waits for a transaction with acknowledgements, and respects its %s', async ([how, left]) => {
  const seen = await judge.expectSame({
    ...{ client: 'java', from, to },
    async before(app) {
      await app.create('orders', 0, ['app']);
      await app.send('orders', numbered(0, 15), { batchMessages: 3 });
      await app.consume('orders', 'app', { type: 'Shared', atLeast: 15, acknowledges: ['0', '1'], transaction: 't' });
      if (app.place.namespace.includes('stays')) await app.end('t', how);
    },
    async move(source, destination) {
      const isthmus = await startMoves(source, destination);
      await isthmus.until('all is copied', isCaughtUp);
      if (how === 'abort') await expectCall(isthmus, 'cutover --all', 1, /open transaction.* app /);
      await source.end('t', how);
      await cutOverAll(isthmus);
    },
    after: (app) => app.consume('orders', 'app', { type: 'Shared', atLeast: 13 }),
  });

  expect(numbersOf(seen)).toEqual(expect.arrayContaining(left));
});

it('the status names an open transaction that holds a move back, and delayed messages stay due', async () => {
  const seen = await judge.expectSame({
    ...{ client: 'java', from, to },
    async before(app) {
      await app.create('orders', 0, ['app']);
      await app.send('orders', [{ value: '0', delayMs: 3_600_000 }, ...numbered(1, 3)]);
      await app.consume('orders', 'app', { type: 'Shared', atLeast: 2 });
      await app.send('orders', numbered(3, 5), { transaction: 't' });
      if (app.place.namespace.includes('stays')) await app.end('t', 'commit');
    },
    async move(source, destination) {
      const isthmus = await startMoves(source, destination);
      await isthmus.until('the transaction is named', ({ topics }) =>
        Boolean(topics[0]?.directions[0]?.segments[0]?.waitingFor.includes('a transaction is open')),
      );
      await source.end('t', 'commit');
      await cutOverAll(isthmus);
    },
    // Only a shared subscription delays messages.
    after: async (app) => [
      await app.consume('orders', 'app', { type: 'Shared', atLeast: 2 }),
      await app.consume('orders', 'app', { type: 'Exclusive', atLeast: 1 }),
    ],
  });

  expect(seen.map(numbersOf)).toEqual([[3, 4], [0]]);
});

/** Compacts a topic, and lets the broker delete the ledgers that it has. */
async function compact(app: Application, topic: string, partitions: number): Promise<void> {
  const names = partitions === 0 ? [topic] : range(0, partitions).map((i) => `${topic}-partition-${i}`);
  for (const name of names) {
    await app.admin('PUT', name, 'compaction');
    await expect.poll(() => app.admin('GET', name, 'compaction')).toMatchObject({ status: 'SUCCESS' });
    await app.admin('PUT', name, 'unload');
    const entries = () => app.admin('POST', name, 'trim').then(() => app.admin('GET', name, 'internalStats'));
    await expect.poll(entries).toMatchObject({ numberOfEntries: 0 });
  }
}

it.for(CLIENTS)('a table view of the %s client has every key of a topic whose log is deleted', async (client) => {
  const moves = { late: {}, idle: {}, divided: { partitions: 3, hash: 'java' } };
  const topics = Object.keys(moves);
  const seen = await judge.expectSame({
    ...{ client, from, to },
    async before(app) {
      for (const topic of topics) {
        const partitions = topic === 'divided' ? 2 : 0;
        await app.create(topic, partitions);
        await app.admin('PUT', topic, 'subscription/__compaction');
        const tombstones = range(0, 5).map((n) => ({ key: `key-${n}`, value: null }));
        await app.send(topic, [...numbered(0, 50, 20), ...tombstones], client === 'java' ? { batchMessages: 4 } : {});
        await compact(app, topic, partitions);
      }
      await app.consume('late', 'app', { atMost: 0 });
      await app.send('late', [{ key: 'key-19', value: '99' }]);
    },
    move: async (source, destination) => cutOverAll(await startMoves(source, destination, moves), 3),
    after: async (app) => ({
      tables: await Promise.all(topics.map((topic) => app.table(topic).catch(String))),
      left: await app.consume('late', 'app', { atLeast: 1 }),
      isCompacted: ((await app.admin('GET', 'idle', 'subscriptions')) as string[]).includes('__compaction'),
    }),
  });

  const table = Object.fromEntries(range(5, 20).map((n) => [`key-${n}`, `${n < 10 ? n + 40 : n + 20}`]));
  expect(seen.tables).toEqual([{ ...table, 'key-19': '99' }, table, table]);
  expect([numbersOf(seen.left), seen.isCompacted]).toEqual([[99], true]);
});

it('a seek by time and an expiry by time find the same message on the destination', async () => {
  const seen = await judge.expectSame({
    ...{ client: 'java', from, to },
    async before(app) {
      await app.create('orders', 0, ['app']);
      await app.send('orders', numbered(0, 100));
      const old = await app.replay('orders', { atLeast: 100 });
      await app.send('orders', numbered(100, 200));
      return Math.max(...old.map(({ publishedAtMs }) => publishedAtMs)) + 1;
    },
    move: async (source, destination) => cutOverAll(await startMoves(source, destination)),
    async after(app, sinceMs) {
      const sought = await app.replay('orders', { seekToMs: sinceMs, atLeast: 100 });
      await app.admin('POST', 'orders', 'subscription/app/expireMessages/1');
      const backlog = async () => JSON.stringify(await app.admin('GET', 'orders', 'stats'));
      await expect.poll(backlog).toMatch(/"totalMsgExpired":20\d/);
      return sought;
    },
  });

  expect(numbersOf(seen)).toEqual(range(100, 200));
});
