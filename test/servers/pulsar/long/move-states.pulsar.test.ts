/** A cut-over works for each state that a source can be in, and for each name that Pulsar allows. */
import { expect, it, onTestFinished } from 'vitest';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import { encodeMessage } from '../../../../src/modules/entry/index.js';
import { createPulsarClient } from '../../../../src/pulsar/adapter/index.js';
import { type Application, numbered, numbersOf, outcomeOf, type Producing } from '../judge/index.js';
import { cutOverAll, expectCall, startMoves, useJudge } from '../move-stage.js';

const { judge, way } = useJudge();

const TEN = numbered(0, 10);

async function filled(app: Application, topic: string, partitions = 0, settings: Producing = {}): Promise<void> {
  await app.create(topic, partitions, ['app']);
  await app.send(topic, TEN, settings);
}

async function connected(app: Application, topic: string, settings: Producing = {}): Promise<void> {
  await filled(app, topic);
  onTestFinished((await app.producer(topic, settings)).close);
}

/** A fence can cut a chunked message off. Pulsar's clients cannot be made to stop there. */
async function sendFirstChunk(app: Application, topic: string): Promise<void> {
  const client = createPulsarClient({ serviceUrls: [app.place.cluster.serviceUrl] });
  let receipts = 0;
  const events = { onReceipt: () => receipts++, onSendError: () => undefined, onClosed: () => undefined };
  const opened = await client.openProducer({ topic: `persistent://${app.nameOf(topic)}` }, events);
  const chunk = { uuid: 'cut-0', chunkId: 0, numChunks: 3, totalSize: 3 };
  const outer = { producerName: 'cut', sequenceId: 0n, publishTimeMs: Date.now(), chunk };
  if (opened.type === 'opened') opened.producer.send(0n, 1, encodeMessage(Uint8Array.of(1), { outer, stamp: false }));
  await expect.poll(() => receipts).toBe(1);
  await client.close();
}

/** How a topic gets into a state, and how many messages the subscription `app` has left then. */
const STATES: Record<string, readonly [number, (app: Application, topic: string) => Promise<unknown>]> = {
  empty: [0, (app, topic) => app.create(topic, 2, ['app'])],
  unused: [0, (app, topic) => app.create(topic, 2)],
  'no-subscription': [10, (app, topic) => app.create(topic).then(() => app.send(topic, TEN))],
  terminated: [10, (app, topic) => filled(app, topic).then(() => app.admin('POST', topic, 'terminate'))],
  'terminated-empty': [
    0,
    (app, topic) => app.create(topic, 0, ['app']).then(() => app.admin('POST', topic, 'terminate')),
  ],
  'half-terminated': [
    10,
    (app, topic) => filled(app, topic, 2).then(() => app.admin('POST', `${topic}-partition-0`, 'terminate')),
  ],
  unloaded: [10, (app, topic) => filled(app, topic, 2).then(() => app.admin('PUT', topic, 'unload'))],
  trimmed: [
    0,
    async (app, topic) => {
      await filled(app, topic);
      await app.consume(topic, 'app', { atLeast: 10, atMost: 10 });
      await app.admin('PUT', topic, 'unload');
      await app.admin('DELETE', topic, 'truncate');
      await expect.poll(() => app.admin('GET', topic, 'internalStats')).toMatchObject({ numberOfEntries: 0 });
    },
  ],
  'partitions-missing': [
    0,
    async (app, topic) => {
      await app.create(topic, 2);
      for (const index of [0, 1]) await app.admin('DELETE', `${topic}-partition-${index}`);
    },
  ],
  'first-missing': [
    10,
    async (app, topic) => {
      await app.create(topic, 2);
      await app.admin('DELETE', `${topic}-partition-0`);
      await app.send(`${topic}-partition-1`, TEN);
    },
  ],
  'grown-while-empty': [
    0,
    (app, topic) => app.create(topic, 2, ['app']).then(() => app.admin('POST', topic, 'partitions', 3)),
  ],
  'commit-marker-last': [
    10,
    (app, topic) => filled(app, topic, 2, { transaction: topic }).then(() => app.end(topic, 'commit')),
  ],
  'only-aborted': [
    0,
    (app, topic) => filled(app, topic, 2, { transaction: topic }).then(() => app.end(topic, 'abort')),
  ],
  'chunks-last': [
    11,
    (app, topic) =>
      filled(app, topic).then(() => app.send(topic, [{ value: '10', bytes: 30_000 }], { chunkBytes: 10_000 })),
  ],
  'half-a-message-last': [10, (app, topic) => filled(app, topic).then(() => sendFirstChunk(app, topic))],
  exclusive: [10, (app, topic) => connected(app, topic, { access: 'Exclusive' })],
  fencing: [10, (app, topic) => connected(app, topic, { access: 'ExclusiveWithFencing' })],
  'one-place-left': [10, (app, topic) => connected(app, topic).then(() => app.admin('POST', topic, 'maxProducers', 2))],
};

function retain({ place: { cluster, namespace } }: Application): Promise<unknown> {
  return rest(cluster, 'POST', `namespaces/${namespace}/retention`, {
    retentionTimeInMinutes: -1,
    retentionSizeInMB: -1,
  });
}

/** Calls a function for each item at the same time, and returns the results by name. */
async function byName<T, R>(items: Record<string, T>, work: (name: string, item: T) => Promise<R>) {
  const results = Object.entries(items).map(async ([name, item]) => [name, await work(name, item)] as const);
  return Object.fromEntries(await Promise.all(results));
}

it('a cut-over and its --terminate work for each state of a source', async () => {
  const seen = await judge.expectSame({
    client: 'java',
    ...way,
    before: (app) => retain(app).then(() => byName(STATES, (topic, [, prepare]) => prepare(app, topic))),
    async move(source, destination) {
      const isthmus = await startMoves(source, destination, { '*': { copyAttributes: true } });
      const { length } = Object.keys(STATES);
      await cutOverAll(isthmus, length);
      await expectCall(isthmus, 'cutover --all --terminate', 0, `${length} topics: ${length} done`);
      await isthmus.stop();
      const sends = await byName(STATES, (topic) => outcomeOf(source.send(topic, TEN, { timeoutMs: 5_000 })));
      expect(Object.entries(sends).filter(([, outcome]) => outcome !== 'TopicTerminatedException')).toEqual([]);
    },
    // When Pulsar 4.0 loads several topics at once, the recovery of their transactions can hang until its timeout of 30 s.
    after: (app) => byName(STATES, (topic, [atLeast]) => app.consume(topic, 'app', { atLeast, patienceMs: 45_000 })),
  });

  for (const [topic, [left]] of Object.entries(STATES)) expect(seen[topic], topic).toHaveLength(left);
});

const NAMES = [
  'with space',
  '100%',
  'a%20b',
  'a+b',
  'what?',
  'a#b',
  'größe-日本',
  'a;b=c&d',
  'a*b',
  '__mine',
  "it's:@",
];

it('topics and subscriptions with unusual names are moved, and continue where they stopped', async () => {
  const topics = Object.fromEntries([
    ...NAMES.flatMap((name) => [
      [name, { partitions: 0, subscription: name }],
      [`${name}.2`, { partitions: 2, subscription: `${name}-partition-x` }],
    ]),
    ['a-partition-x', { partitions: 0, subscription: '..' }],
    ['b-partition-0-app-DLQ', { partitions: 0, subscription: 'app' }],
  ]) as Record<string, { partitions: number; subscription: string }>;
  const seen = await judge.expectSame({
    client: 'java',
    ...way,
    before: (app) =>
      byName(topics, async (topic, { partitions, subscription }) => {
        await app.create(topic, partitions, [subscription]);
        await app.send(topic, TEN);
        await app.consume(topic, subscription, { atLeast: 10, atMost: 10, acknowledges: ['0', '1', '2'] });
      }),
    async move(source, destination) {
      const isthmus = await startMoves(source, destination, { '*': {}, 'with space': {} });
      await cutOverAll(isthmus, Object.keys(topics).length);
      for (const name of ['with space', 'a%20b', 'a*b']) {
        await expectCall(
          isthmus,
          ['cutover', source.nameOf(name)],
          0,
          `${name}, old -> a: the cut-over is done already`,
        );
      }
    },
    after: (app) =>
      byName(topics, async (topic, { partitions, subscription }) => {
        const stats = await app.admin('GET', topic, partitions > 0 ? 'partitioned-stats' : 'stats');
        const names = Object.keys((stats as { subscriptions: object }).subscriptions);
        return {
          subscriptions: names.filter((name) => !name.startsWith('isthmus.')),
          left: numbersOf(await app.consume(topic, subscription, { atLeast: 7, from: 'Latest', patienceMs: 8000 })),
        };
      }),
  });

  for (const [topic, { subscription }] of Object.entries(topics)) {
    expect(seen[topic], topic).toEqual({ subscriptions: [subscription], left: numbersOf(numbered(3, 10)) });
  }
});

it('a cut-over does not end while a transaction withholds messages of the source', async () => {
  const seen = await judge.expectSame({
    client: 'java',
    ...way,
    before: (app) => filled(app, 'orders', 0, { transaction: 'open' }).then(() => app.send('orders', numbered(10, 15))),
    async move(source, destination) {
      const isthmus = await startMoves(source, destination);
      await isthmus.until('the move runs', (now) => now.topics[0]?.directions[0]?.segments.length === 1);
      await expectCall(isthmus, 'cutover --all', 1, /transaction/);
      await source.end('open', 'commit');
      await cutOverAll(isthmus);
    },
    async after(app) {
      if (app.place.cluster === way.from) await app.end('open', 'commit');
      return app.consume('orders', 'app', { atLeast: 15 });
    },
  });

  expect(numbersOf(seen)).toEqual(numbersOf(numbered(0, 15)));
});
