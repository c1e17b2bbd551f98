/** Tests mistakes that look like a working configuration, and requests that a broker answers with success without an effect. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { ReplicatorProcess, type ReplicatorSettings } from '../../../../scripts/real-brokers/replicator.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import { createPulsarClient, topicRequests } from '../../../../src/pulsar/adapter/index.js';
import { expectEqual, FORTH, segmentNames, settle, waitFor, write } from '../scenario.js';
import { CHECK, expectOk, Stage } from '../stage.js';

const NAMESPACE = 'public/checked';

let stage: Stage;
let topic: string;
beforeAll(async () => {
  stage = await Stage.open({ transactions: true });
  for (const { broker } of stage.sides) await rest(broker, 'PUT', `namespaces/${NAMESPACE}`);
  topic = await stage.topic('orders', 1, NAMESPACE);
});
afterAll(() => stage?.close());

function settingsOf(more: Readonly<Record<string, unknown>>): ReplicatorSettings {
  const clusters = [stage.a.broker, stage.b.broker];
  return { clusters, topics: [topic], more: { stateNamespace: 'public/state-checked', ...more } };
}

const urls = (serviceUrl: string, adminUrl: string) => ({ serviceUrls: [serviceUrl], adminUrls: [adminUrl] });

it.concurrent('isthmus check counts the topics of each pattern, and explains a regular expression', async () => {
  const topics = ['orders*', 'later*', '.*'].map((name) => `${NAMESPACE}/${name}`);
  const { code, output } = await ReplicatorProcess.run(settingsOf({ topics }), 'check');
  expect(output).toContain(`${NAMESPACE}/orders* selects 1 topic\n${NAMESPACE}/later* selects 0 topics\n`);
  expect(output).toContain(`advice: pattern ${NAMESPACE}/later*: it selects no topic yet`);
  expect(output).toMatch(
    /fault: pattern public.checked.\.\*: .*regular expression.*\n +remedy: write public.checked.\*,/,
  );
  expect(code).toBe(1);
});

it.concurrent('isthmus check reports a subscription that no cluster has, and suggests the right name', async () => {
  const topics = { [topic]: { subscriptions: [CHECK, 'chek'] } };
  const { code, output } = await ReplicatorProcess.run(settingsOf({ topics }), 'check', '--json');
  const { isReady, problems } = JSON.parse(output);
  expect(problems.filter(({ severity }: { severity: string }) => severity === 'critical')).toMatchObject([
    { code: 'subscriptionUnknown', place: { topic, subscription: 'chek' }, cause: expect.stringMatching(/mean check/) },
  ]);
  expect([code, isReady]).toEqual([1, false]);
});

it.concurrent('isthmus check reports one cluster under two names', async () => {
  const { serviceUrl, adminUrl } = stage.a.broker;
  const byName = (url: string) => url.replace('127.0.0.1', 'localhost');
  const clusters = { a: urls(serviceUrl, adminUrl), b: urls(byName(serviceUrl), byName(adminUrl)) };
  const { code, output } = await ReplicatorProcess.run(settingsOf({ clusters }), 'check');
  expect([code, output]).toEqual([1, expect.stringContaining('fault: cluster b: it is the same cluster as a')]);
});

it.concurrent('with exchanged adminUrls, isthmus check reports both clusters, and isthmus run touches no topic', async () => {
  const [a, b] = [stage.a.broker, stage.b.broker];
  const clusters = { a: urls(a.serviceUrl, b.adminUrl), b: urls(b.serviceUrl, a.adminUrl) };
  const settings = settingsOf({ clusters, stateNamespace: 'public/state-exchanged' });
  const { code, output } = await ReplicatorProcess.run(settings, 'check');
  for (const name of ['a', 'b']) expect(output).toMatch(new RegExp(`fault: cluster ${name}: .* different clusters`));
  expect(code).toBe(1);
  const replicator = await ReplicatorProcess.start(settings);
  try {
    await replicator.until(
      'both clusters are refused',
      ({ obstacles }) => obstacles.filter(({ what }) => what.endsWith('different clusters')).length === 2,
      180_000,
    );
  } finally {
    await replicator.stop();
  }
  for (const { admin } of stage.sides) expect([...expectOk(await admin.subscriptions(topic)).keys()]).toEqual([CHECK]);
});

it.concurrent('deleting a subscription fails while a consumer is connected, and succeeds after it has gone', async () => {
  const { admin, broker } = stage.a;
  const held = await stage.topic('held', 2, NAMESPACE);
  const requests = topicRequests(admin, `topic://${held}`);
  await requests.ensureSubscription('isthmus.b');
  const client = createPulsarClient({ serviceUrls: [broker.serviceUrl] });
  try {
    const [, segment = ''] = await segmentNames(stage.a, held);
    const events = { onEntry: () => undefined, onClosed: () => undefined };
    const hung = await client.subscribe({ topic: segment, subscription: 'isthmus.b', durable: true }, events);
    await expect(requests.deleteSubscription('isthmus.b', [])).rejects.toThrow(
      /remains on segment 1, because a consumer/,
    );
    if (hung.type === 'subscribed') await hung.consumer.close();
  } finally {
    await client.close();
  }
  await requests.deleteSubscription('isthmus.b', []);
  expect([...expectOk(await admin.subscriptions(held)).keys()]).toEqual([CHECK]);
});

it.concurrent('copyAttributes copies the subscriptions of consumers, and none of a reader or of compaction', async () => {
  const { a, b } = stage;
  const namespace = 'public/read';
  for (const { broker } of stage.sides) await rest(broker, 'PUT', `namespaces/${namespace}`);
  const read = `${namespace}/orders`;
  expectOk(await a.admin.createScalable(read, 1));
  await rest(a.broker, 'PUT', `namespaces/${namespace}/compactionThreshold`, 1_000_000);
  await rest(a.broker, 'PUT', `namespaces/${namespace}/unload`);
  expectOk(await a.admin.putSubscription(read, 'idle'));
  const consumers = [
    await a.java.queueConsumer(`topic://${read}`, 'queue'),
    await a.java.streamConsumer(`topic://${read}`, 'stream'),
    await a.java.checkpointConsumer(`topic://${read}`),
    await a.java.checkpointConsumer(`topic://${read}`, 'group'),
  ];
  const namesOn = async ({ admin }: typeof a) => {
    const found = await admin.subscriptions(read);
    return found.type === 'ok' ? [...found.value.keys()].filter((name) => !name.startsWith('isthmus.')).sort() : [];
  };
  // Three durable subscriptions, that of compaction, two readers and the group.
  await waitFor('the broker lists all subscriptions', async () => (await namesOn(a)).length >= 7);
  const defaults = { ...FORTH.defaults, createTopics: true, copyAttributes: true };
  const replicator = await stage.replicate(read, { defaults, stateNamespace: 'public/state-read' }, 'read');
  await replicator.until(
    'the topic is replicated',
    ({ topics }) => (topics[0]?.directions[0]?.segments.length ?? 0) > 0,
    180_000,
  );
  await waitFor('the subscriptions are copied', async () => (await namesOn(b)).length >= 3);
  await replicator.stop();
  expect(await namesOn(b)).toEqual(['idle', 'queue', 'stream']);
  for (const consumer of consumers) await consumer.close();
});

it.concurrent('a sealed segment without entries that was unloaded before the first start does not stop replication', async () => {
  const { admin, broker } = stage.a;
  const namespace = 'public/sealed-empty';
  for (const side of stage.sides) await rest(side.broker, 'PUT', `namespaces/${namespace}`);
  const sealed = await stage.topic('sealed-empty', 1, namespace);
  // The backlog of segment 0 keeps the broker from pruning its empty child.
  const written = await write(stage.a, sealed, { count: 50, seed: 1 });
  for (const segmentId of [0, 1]) expectOk(await admin.split(sealed, segmentId));
  await write(stage.a, sealed, { count: 50, seed: 2 });
  await rest(broker, 'PUT', `namespaces/${namespace}/unload`);
  const replicator = await stage.replicate(sealed, FORTH);
  await settle(stage, sealed, replicator);
  await replicator.stop();
  await expectEqual(stage, sealed, [written], 100, [stage.b]);
});
