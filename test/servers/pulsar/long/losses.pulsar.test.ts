/** Tests that no message is lost without a report, and that harmless changes of ledgers raise no alarm. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { MessageSpec, ProducerSettings } from '../../../../scripts/real-brokers/java-client.js';
import { ReplicatorProcess } from '../../../../scripts/real-brokers/replicator.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import { encodeMessage } from '../../../../src/modules/entry/index.js';
import { PulsarConnection, storeOf } from '../../../../src/pulsar/adapter/cluster/index.js';
import { backlogsOf, segmentNames, waitFor } from '../scenario.js';
import { CHECK, expectOk, type Side, Stage, subscribeCheck } from '../stage.js';

const RUN = Date.now().toString(36);
/** The configuration calls the clusters `east` and `west`; their brokers call them `a` and `b`. */
const SUBSCRIPTION = 'isthmus.west';
const LONG = { timeout: 400_000 };

let stage: Stage;
const closers: (() => Promise<unknown>)[] = [];
beforeAll(async () => {
  stage = await Stage.open({ shortChecks: true });
});
afterAll(async () => {
  await Promise.all(closers.map((close) => close()));
  await stage?.close();
});

const namespaceOf = (topic: string) => topic.slice(0, topic.lastIndexOf('/'));
const unload = (topic: string) => rest(stage.a.broker, 'PUT', `namespaces/${namespaceOf(topic)}/unload`);
const onSubscription = (method: string, topic: string, action = '') =>
  rest(stage.a.broker, method, `scalable/${topic}/subscriptions/${SUBSCRIPTION}${action}`);
const hasSegment = async (topic: string, id: number) =>
  expectOk(await stage.a.admin.scalableLayout(topic)).segments.has(id);
/** Asks again after a failure, because a broker refuses calls while it unloads a topic. */
const until = (what: string, isSo: () => Promise<boolean>) => waitFor(what, () => isSo().catch(() => false), 200_000);

/** Creates a topic in a namespace of its own. No application subscribes on the source, so that it deletes ledgers at once. */
async function newTopic(name: string, { onDestination = true } = {}): Promise<string> {
  const topic = `public/${name}-${RUN}/t`;
  for (const { broker } of stage.sides) await rest(broker, 'PUT', `namespaces/${namespaceOf(topic)}`);
  expectOk(await stage.a.admin.createScalable(topic, 1));
  if (onDestination) await createOnDestination(topic);
  return topic;
}

async function createOnDestination(topic: string): Promise<void> {
  expectOk(await stage.b.admin.createScalable(topic, 1));
  await subscribeCheck(stage.b.broker, topic);
}

async function send(topic: string, messages: number | readonly MessageSpec[], settings: ProducerSettings = {}) {
  const producer = await stage.a.java.producer(`topic://${topic}`, { batching: false, ...settings });
  const numbered = (length: number) => Array.from({ length }, (_, i) => ({ key: `k${i}`, text: 'x'.repeat(1_000) }));
  await producer.send(typeof messages === 'number' ? numbered(messages) : messages);
  await producer.close();
}

/** The number of copies on the destination. */
async function copies(topic: string): Promise<number> {
  const entries = (await segmentNames(stage.b, topic)).map((name) => stage.b.java.raw(name, { quietMs: 1_000 }));
  return (await Promise.all(entries)).flat().filter(({ replicatedFrom }) => replicatedFrom === 'east').length;
}

/** Counts again while there are too few copies, because a reader on a busy machine can take a pause for the end. */
async function expectCopies(topic: string, expected: number): Promise<void> {
  let found = await copies(topic);
  for (let tries = 1; found < expected && tries < 10; tries++) found = await copies(topic);
  expect(found).toBe(expected);
}

const backlogIs = (topic: string, entries: number) =>
  until(`${topic} has a backlog of ${entries}`, async () => {
    const backlogs = [...(await backlogsOf(stage.a, topic, SUBSCRIPTION)).values()];
    return backlogs.length > 0 && backlogs.reduce((sum, one) => sum + one) === entries;
  });

/** Repeats the call, because the broker keeps the cursor until it has noticed that the program is gone. */
const unsubscribe = (topic: string) =>
  until('the subscription is deleted', async () => {
    await onSubscription('DELETE', topic).catch(() => undefined);
    return !expectOk(await stage.a.admin.subscriptions(topic)).has(SUBSCRIPTION);
  });

/** Unloads the namespace, and waits until the broker has loaded the topic again and deleted its entries. */
async function deleteLedgers(topic: string): Promise<void> {
  await unload(topic);
  await until(`the ledgers of ${topic} are deleted`, async () => {
    const stats = await rest(stage.a.broker, 'GET', `scalable/${topic}/segments/0/stats`);
    return (stats as { storageSize: number }).storageSize === 0;
  });
}

function connect({ broker }: Side, stateNamespace: string): PulsarConnection {
  const urls = { serviceUrls: [broker.serviceUrl], adminUrls: [broker.adminUrl] };
  const connection = new PulsarConnection({ name: broker.name, ...urls, stateNamespace });
  closers.push(() => connection.close());
  return connection;
}

/** Starts the program. `losses` returns what its stored cursors say about a topic. */
async function replicate(name: string, topics: readonly string[]) {
  const stateNamespace = `public/state-${name}-${RUN}`;
  const clusters = [
    { ...stage.a.broker, name: 'east' },
    { ...stage.b.broker, name: 'west' },
  ];
  const defaults = { directions: 'east -> west', createTopics: false, convergeLayouts: false };
  const program = await ReplicatorProcess.start({ clusters, topics, name, more: { stateNamespace, defaults } });
  closers.push(() => program.stop());
  const { state } = connect(stage.b, stateNamespace);
  const cursors = async (topic: string) => [...(await state.cursors(storeOf(topic, 'east', 'west')).load()).values()];
  const losses = async (topic: string) =>
    (await cursors(topic)).flatMap(({ losses = [] }) => losses.map(({ certainty, cause }) => [certainty, cause]));
  const counted = async (topic: string) => {
    const counters = (await program.status()).topics.find((one) => one.topic === topic)?.directions[0]?.counters;
    return (counters?.lostAtSource ?? 0) + (counters?.possiblyLostAtSource ?? 0);
  };
  const problems = async (topic: string) =>
    ((await program.status()).problems ?? []).flatMap(({ code, place }) => (place.topic === topic ? code : []));
  return { program, cursors, losses, counted, problems };
}

interface Absence {
  readonly name: string;
  readonly title: string;
  /** What happens while the program is stopped. */
  act(topic: string): Promise<unknown>;
  /** The number of messages that `act` writes, and that the source keeps. Undefined if that depends on the broker's timing. */
  readonly kept: number | undefined;
  /** The certainty and the cause of each stored loss. */
  readonly reported: unknown;
}

const ABSENCES: readonly Absence[] = [
  {
    name: 'expired',
    title: 'entries that expire and whose ledger is deleted are reported as possibly lost, with the time to live',
    async act(topic) {
      await send(topic, 30);
      await rest(stage.a.broker, 'POST', `namespaces/${namespaceOf(topic)}/messageTTL`, 1);
      await backlogIs(topic, 0);
      await deleteLedgers(topic);
      await send(topic, 10);
    },
    kept: undefined,
    // The loss is certain if the next ten entries expire too.
    reported: expect.arrayContaining([
      expect.toBeOneOf([
        ['possible', 'the namespace has a time to live of 1 s'],
        ['certain', undefined],
      ]),
    ]),
  },
  {
    name: 'evicted',
    title: 'entries that a quota evicts are replicated as long as their ledger is kept',
    async act(topic) {
      await send(topic, 30);
      await unload(topic);
      const quota = { limitSize: 10_000, policy: 'consumer_backlog_eviction' };
      await rest(stage.a.broker, 'POST', `namespaces/${namespaceOf(topic)}/backlogQuota`, quota);
      await until('the quota has evicted entries', async () => {
        return ((await backlogsOf(stage.a, topic, SUBSCRIPTION)).get(0) ?? 30) < 30;
      });
    },
    kept: 30,
    reported: [],
  },
  {
    name: 'cleared',
    title: 'a cleared backlog whose ledger is deleted is reported as lost, if the broker remembers its last entry',
    async act(topic) {
      await send(topic, 30);
      await onSubscription('POST', topic, '/skip-all');
      await deleteLedgers(topic);
    },
    kept: 0,
    reported: [['certain', undefined]],
  },
  {
    name: 'forgotten',
    title: 'a cleared backlog is no problem if only new producers follow, because it looks like an ordinary deletion',
    async act(topic) {
      await send(topic, 30);
      await onSubscription('POST', topic, '/skip-all');
      await deleteLedgers(topic);
      await send(topic, 10);
    },
    kept: 10,
    reported: [],
  },
  {
    name: 'unsubscribed',
    title: 'a ledger that is deleted after the subscription is reported as possibly lost, with that cause',
    async act(topic) {
      await unsubscribe(topic);
      await send(topic, 30);
      await deleteLedgers(topic);
      await send(topic, 10);
    },
    kept: 10,
    reported: [['possible', `the subscription ${SUBSCRIPTION} was deleted`]],
  },
  {
    name: 'lapsed',
    title: 'a ledger that is deleted after an expiry of the subscription is reported, although the expiry is off again',
    async act(topic) {
      const expiry = `namespaces/${namespaceOf(topic)}/subscriptionExpirationTime`;
      await rest(stage.a.broker, 'POST', expiry, 1);
      await send(topic, 30);
      await until('the subscription has expired', async () => {
        return expectOk(await stage.a.admin.subscriptions(topic)).get(SUBSCRIPTION)?.uncovered.length === 1;
      });
      await rest(stage.a.broker, 'DELETE', expiry);
      await deleteLedgers(topic);
      await send(topic, 10);
    },
    kept: 10,
    reported: [['possible', `the subscription ${SUBSCRIPTION} has expired, or was deleted on a segment`]],
  },
  {
    name: 'pruned',
    title: 'a segment that is pruned after the subscription was deleted is reported as possibly lost',
    async act(topic) {
      await unsubscribe(topic);
      await send(topic, 30);
      expectOk(await stage.a.admin.split(topic, 0));
      await until('the segment is pruned', async () => !(await hasSegment(topic, 0)));
    },
    kept: 0,
    reported: expect.arrayContaining([['possible', `the subscription ${SUBSCRIPTION} was deleted`]]),
  },
  {
    name: 'child',
    title: 'entries that are cleared from a segment which the program has never seen are replicated',
    async act(topic) {
      // This keeps the sealed segment. If it were pruned, nothing would show that it had no further entries.
      await subscribeCheck(stage.a.broker, topic);
      expectOk(await stage.a.admin.rebucket(topic, 0, 1));
      await send(topic, 30);
      await onSubscription('POST', topic, '/skip-all');
    },
    kept: 30,
    reported: [],
  },
  {
    name: 'quiet',
    title: 'a ledger that is deleted after all its entries were replicated is not reported',
    act: deleteLedgers,
    kept: 0,
    reported: [],
  },
];

describe.concurrent('while the program is stopped', () => {
  const topics = new Map<string, string>();
  let running: Awaited<ReturnType<typeof replicate>>;
  beforeAll(async () => {
    await Promise.all(ABSENCES.map(async ({ name }) => topics.set(name, await newTopic(name))));
    running = await replicate('stopped', [...topics.values()]);
    await Promise.all(Array.from(topics.values(), (topic) => send(topic, 5).then(() => backlogIs(topic, 0))));
    await Promise.all(
      Array.from(topics.values(), (topic) => until('the copies', async () => (await copies(topic)) === 5)),
    );
    await running.program.kill();
    await Promise.all(ABSENCES.map(({ name, act }) => act(topics.get(name) ?? '')));
    await running.program.restart();
  }, LONG.timeout);

  it.each(ABSENCES.map((absence) => [absence.title, absence] as const))('%s', LONG, async (_, absence) => {
    const topic = topics.get(absence.name) ?? '';
    const { cursors, losses, counted, problems } = running;
    const isReported = !Array.isArray(absence.reported) || absence.reported.length > 0;
    await until('the cursor has passed the gap', async () =>
      (await cursors(topic)).some(
        ({ losses, emptyUpTo }) => (isReported ? losses : emptyUpTo) !== undefined || absence.kept === 30,
      ),
    );
    await send(topic, [{ key: 'last', text: 'last' }]);
    await backlogIs(topic, 0);
    expect(await losses(topic)).toEqual(absence.reported);
    expect((await counted(topic)) > 0).toBe(isReported);
    const alarms = (await problems(topic)).filter((code) => code.endsWith('Lost'));
    expect(alarms.length > 0).toBe(isReported);
    if (absence.kept !== undefined) await expectCopies(topic, 5 + absence.kept + 1);
  });
});

describe.concurrent('while the program runs', () => {
  const topics = { deleted: '', early: '', listed: '', schema: '', idle: '' };
  let running: Awaited<ReturnType<typeof replicate>>;
  beforeAll(async () => {
    for (const name of Object.keys(topics) as (keyof typeof topics)[]) {
      topics[name] = await newTopic(name, { onDestination: name !== 'early' });
    }
    running = await replicate('running', Object.values(topics));
    await Promise.all(Object.values(topics).map((topic) => backlogIs(topic, 0)));
    await running.program.kill();
    await running.program.restart();
  }, LONG.timeout);

  const replicated = async (topic: string, count: number) => {
    await backlogIs(topic, 0);
    await expectCopies(topic, count);
  };

  it('a subscription that an operator deletes is registered again, so that a sealed segment stays', LONG, async () => {
    const topic = topics.deleted;
    await send(topic, 30);
    await replicated(topic, 30);
    expect(await running.program.call('pause', topic)).toMatchObject({ code: 0 });
    await running.program.until('the pause', (status) =>
      status.topics.some((one) => one.topic === topic && one.directions[0]?.state === 'paused'),
    );
    await send(topic, 30);
    await onSubscription('DELETE', topic);
    expectOk(await stage.a.admin.split(topic, 0));
    // The broker looks for segments to prune once a minute. It would prune this one, which has no other subscription.
    const sealedAtMs = Date.now();
    await waitFor('the broker has looked', () => Date.now() > sealedAtMs + 65_000);
    await unload(topic);
    expect(await hasSegment(topic, 0)).toBe(true);
    expect(await running.program.call('resume', topic)).toMatchObject({ code: 0 });
    await until('all copies', async () => (await copies(topic)) === 60);
    expect(await running.losses(topic)).toEqual([]);
  });

  it('the source keeps the messages of a named topic until the destination has the topic', LONG, async () => {
    const topic = topics.early;
    await send(topic, 30);
    await unload(topic);
    await backlogIs(topic, 30);
    await createOnDestination(topic);
    await send(topic, 10);
    await replicated(topic, 40);
  });

  it(
    "a message that lists the destination by its brokers' name is replicated, and one that omits it is not",
    LONG,
    async () => {
      const topic = topics.listed;
      await unload(topic);
      const [segment = ''] = await segmentNames(stage.a, topic);
      const { client } = connect(stage.a, 'public/default');
      const lists = [['a', 'b'], ['a'], ['west'], ['__local__']];
      let receipts = 0;
      const events = { onReceipt: () => receipts++, onSendError: () => undefined, onClosed: () => undefined };
      await until('the messages are sent', async () => {
        const opened = await client.openProducer({ topic: segment }, events);
        if (opened.type !== 'opened') return false;
        for (const [i, replicateTo] of lists.entries()) {
          const outer = {
            producerName: replicateTo.join(),
            sequenceId: BigInt(i),
            publishTimeMs: Date.now(),
            replicateTo,
          };
          opened.producer.send(BigInt(i), 1, encodeMessage(Uint8Array.of(i), { outer }));
        }
        return true;
      });
      await waitFor('the messages are stored', () => receipts === lists.length);
      await backlogIs(topic, 0);
      const [copied = ''] = await segmentNames(stage.b, topic);
      expect((await stage.b.java.raw(copied)).map(({ producerName }) => producerName)).toEqual(['a,b', 'west']);
    },
  );

  it('a new schema that gets the version of a deleted one is registered on the destination', LONG, async () => {
    const topic = topics.schema;
    await unload(topic);
    await send(topic, [{ key: 'old', text: '{"text":"t","number":1}' }], { schema: 'json' });
    await replicated(topic, 1);
    for (const { broker } of stage.sides) await rest(broker, 'DELETE', `schemas/${topic}/schema?force=true`);
    await send(topic, [{ key: 'new', text: '{"text":"t","number":"2"}' }], { schema: 'jsonOther' });
    await replicated(topic, 2);
    const [original, copy] = await Promise.all(
      stage.sides.map(({ broker }) => rest(broker, 'GET', `schemas/${topic}/schema`)),
    );
    expect(copy).toMatchObject({ version: 0, data: (original as { data: string }).data });
    const consumer = await stage.b.java.streamConsumer(`topic://${topic}`, CHECK, { schema: 'auto' });
    const { messages } = await consumer.read({ count: 2, show: true });
    await consumer.close();
    expect(messages.at(-1)).toMatchObject({ key: 'new', fields: { number: '2' } });
  });

  it('unloads of an idle topic raise no alarm', LONG, async () => {
    const topic = topics.idle;
    await send(topic, 5);
    await replicated(topic, 5);
    await deleteLedgers(topic);
    await deleteLedgers(topic);
    await send(topic, 5);
    await replicated(topic, 10);
    expect([await running.losses(topic), await running.counted(topic)]).toEqual([[], 0]);
  });
});
