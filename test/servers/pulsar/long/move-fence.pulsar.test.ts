/** A move does not harm its source, and keeps it closed from the cut-over on. */
import { randomUUID } from 'node:crypto';
import { expect, it, onTestFinished } from 'vitest';
import { isCaughtUp, ReplicatorProcess } from '../../../../scripts/real-brokers/replicator.js';
import { expectOk, rest } from '../../../../scripts/real-brokers/rest.js';
import { installRelease } from '../../../../scripts/releases.js';
import { PulsarAdmin } from '../../../../src/pulsar/adapter/index.js';
import type { StatusDocument } from '../../../../src/pulsar/cli/status/index.js';
import { type Application, ensureNamespace, numbered, numbersOf, outcomeOf } from '../judge/index.js';
import { cutOverAll, expectCall, producersOn, settingsOf, startMoves, untilFenced, useJudge } from '../move-stage.js';

const { judge, way } = useJudge();

/** A Java application in a new namespace of both clusters. */
async function applications(): Promise<readonly [source: Application, destination: Application]> {
  const namespace = `public/fence-${randomUUID().slice(0, 8)}`;
  const [source, destination] = [way.from, way.to].map((cluster) => judge.application('java', { cluster, namespace }));
  for (const { place } of [source, destination] as Application[]) await ensureNamespace(place);
  return [source as Application, destination as Application];
}

async function filled(app: Application, topic: string, partitions = 0): Promise<void> {
  await app.create(topic, partitions, ['app']);
  await app.send(topic, numbered(0, 20));
}

const causes = ({ problems = [] }: StatusDocument, code: string) =>
  problems.flatMap((one) => (one.code === code ? one.cause : [])).join('\n');
const send = (app: Application, topic: string) => outcomeOf(app.send(topic, numbered(99, 100), { timeoutMs: 2_000 }));

async function subscriptionsOf(app: Application, topic: string) {
  const stats = await app.admin('GET', topic, 'stats');
  return (stats as { subscriptions: Record<string, { consumers: object[] }> }).subscriptions;
}

it('a move whose history exceeds a backlog quota is refused, so producers go on, and it begins when the quota is raised', async () => {
  const [source, destination] = await applications();
  const policy = (name: string, value: object) =>
    rest(way.from, 'POST', `namespaces/${source.place.namespace}/${name}`, value);
  await policy('retention', { retentionTimeInMinutes: -1, retentionSizeInMB: -1 });
  for (const topic of ['large', 'aged']) await source.create(topic, 0, ['app']);
  await source.send('aged', numbered(0, 1));
  await source.send(
    'large',
    numbered(0, 40).map((one) => ({ ...one, bytes: 100_000 })),
  );
  await source.consume('large', 'app', { atLeast: 40, atMost: 40 });
  await source.consume('aged', 'app', { atLeast: 1, atMost: 1 });
  await policy('backlogQuota', { limitSize: 1_000_000, policy: 'producer_exception' });
  await source.admin('POST', 'aged', 'backlogQuota?backlogQuotaType=message_age', {
    limitTime: 1,
    policy: 'producer_request_hold',
  });

  const checked = await ReplicatorProcess.run(settingsOf(source, destination), 'check');
  const isthmus = await startMoves(source, destination, { large: {} });
  await isthmus.until('the move is refused', (now) => causes(now, 'moveRefused').includes('backlog quota'));

  expect(checked.output).toMatch(/has 40\d{5} bytes of history, and a backlog quota of 1000000 bytes/);
  expect(checked.output).toMatch(/has \d+ s of history, and a backlog quota of 1 s/);
  expect(checked.code).toBe(1);
  expect(Object.keys(await subscriptionsOf(source, 'large'))).toEqual(['app']);
  expect(await send(source, 'large')).toBe('ok');
  await policy('backlogQuota', { limitSize: 10_000_000, policy: 'producer_exception' });
  await isthmus.until('all is copied', isCaughtUp, 90_000);

  await policy('backlogQuota', { limitSize: 1_000_000, policy: 'producer_exception' });
  await expectCall(isthmus, 'reset --all --from earliest', 1, 'a backlog quota of 1000000 bytes');
  expect(await send(source, 'large')).toBe('ok');
});

it('the fence comes back after a producer has displaced it, after an unload, and on partitions that are added later', async () => {
  const [source, destination] = await applications();
  await Promise.all([filled(source, 'single'), filled(source, 'orders', 2)]);
  const isthmus = await startMoves(source, destination);
  await cutOverAll(isthmus, 2);

  await expect.poll(() => producersOn(source, 'single')).toEqual([expect.not.stringContaining('.guarded.')]);
  const [fence] = await producersOn(source, 'single');

  await (await source.producer('single', { access: 'ExclusiveWithFencing' })).close();
  await untilFenced(source, 'single');
  expect(await producersOn(source, 'single')).not.toContain(fence);
  expect(await send(source, 'single')).toBe('ProducerBusyException');

  await source.admin('PUT', 'single', 'unload');
  await untilFenced(source, 'single');

  await source.admin('POST', 'orders', 'partitions', 3);
  await isthmus.until('the move is refused', (now) => causes(now, 'moveRefused').includes('has grown'));
  for (const partition of [0, 1, 2]) await untilFenced(source, `orders-partition-${partition}`);
  expect(await send(source, 'orders')).toBe('ProducerBusyException');
});

it('a consumer with the old address gets no message after the cut-over, and is reported if it came while the program was down', async () => {
  const [source, destination] = await applications();
  await filled(source, 'orders');
  const isthmus = await startMoves(source, destination);
  await cutOverAll(isthmus);
  const consumers = async () => (await subscriptionsOf(source, 'orders')).app?.consumers.length;
  await expect.poll(consumers).toBe(1);

  for (const type of ['Exclusive', 'Shared'] as const) {
    expect(await outcomeOf(source.consume('orders', 'app', { type, timeoutMs: 2_000 }))).toBe('ConsumerBusyException');
  }

  await isthmus.kill();
  await expect.poll(consumers).toBe(0);
  const stale = source.consume('orders', 'app', { atLeast: 21, atMost: 21, patienceMs: 120_000, acknowledges: [] });
  await expect.poll(consumers).toBe(1);
  await isthmus.restart();
  await isthmus.until('the consumer is reported', (now) => causes(now, 'fenceBroken').includes('consumers use app'));
  await expectCall(isthmus, 'cutover --all', 0, 'consumers still use app on the source');

  await expectCall(isthmus, 'cutover --all --undo', 0, 'lifted the fence');
  expect(await send(source, 'orders')).toBe('ok');
  expect(numbersOf(await stale)).toEqual([...numbersOf(numbered(0, 20)), 99]);
});

it('a cut-over and its undo name the exclusive producer that the fence ends, and all other clients continue', async () => {
  const [source, destination] = await applications();
  await Promise.all([filled(source, 'single'), filled(source, 'shared')]);
  const exclusive = await source.producer('single', { name: 'ledger', access: 'Exclusive', timeoutMs: 10_000 });
  const shared = await source.producer('shared');
  onTestFinished(async () => void (await Promise.all([exclusive.close(), shared.close()])));
  const isthmus = await startMoves(source, destination);

  expect(await cutOverAll(isthmus, 2, '--dry-run')).toContain('the fence ends the exclusive producer ledger for good');
  await cutOverAll(isthmus, 2);
  const lines = (await expectCall(isthmus, 'cutover --all --undo', 0, '2 done')).split('\n');

  expect(lines.filter((line) => line.includes('Restart'))).toEqual([
    expect.stringMatching(/single.*for good: ledger$/),
  ]);
  expect(await source.consume('shared', 'app', { atLeast: 20, atMost: 20 })).toHaveLength(20);
  expect(await outcomeOf(shared.send(numbered(20, 21)))).toBe('ok');
  expect(await outcomeOf(exclusive.send(numbered(20, 21)))).toBe('ProducerFencedException');
  expect(await outcomeOf(source.send('single', numbered(20, 21), { access: 'Exclusive' }))).toBe('ok');
});

it('a cut-over changes nothing if the source would refuse its fence, and works when the cause is gone', async () => {
  const [source, destination] = await applications();
  await Promise.all([filled(source, 'full'), filled(source, 'blocked')]);
  await source.admin('POST', 'full', 'maxProducers', 1);
  const producer = await source.producer('full');
  const isthmus = await startMoves(source, destination);
  await isthmus.until('all is copied', (now) => now.topics.length === 2 && isCaughtUp(now));
  await source.admin('POST', 'blocked', 'backlogQuota', { limitSize: 1, policy: 'producer_exception' });
  await expect.poll(() => send(source, 'blocked')).toMatch(/Quota/);

  const output = await expectCall(isthmus, 'cutover --all', 1, /full: .*has reached its limit of producers/);

  expect(output).toMatch(/blocked: .*its backlog quota is exceeded/);
  expect(await subscriptionsOf(destination, 'full')).not.toHaveProperty('app');
  await producer.send(numbered(20, 21)).finally(producer.close);
  await source.admin('DELETE', 'blocked', 'backlogQuota');
  await expect.poll(() => send(source, 'blocked')).toBe('ok');
  await cutOverAll(isthmus, 2);
});

it('a cut-over of a pattern names the topics whose moves are refused, and fences no other', async () => {
  const [source, destination] = await applications();
  await Promise.all([filled(source, 'orders'), filled(source, 'taken'), filled(destination, 'taken')]);
  await source.create('a-partition-x');
  const isthmus = await startMoves(source, destination, { '*': {}, 'a-partition-x': { partitions: 2, hash: 'java' } });
  await isthmus.until('two moves are refused', (now) => causes(now, 'moveRefused').split('\n').length === 2);

  const output = await expectCall(isthmus, ['cutover', source.nameOf('*'), '--verbose'], 1, '3 topics: 3 failed');

  expect(output).toMatch(/orders: its group has failed at /);
  expect(await send(source, 'orders')).toBe('ok');
  expect(output).toMatch(/taken: no move of it has begun: .*has messages already/);
  expect(output).toMatch(/a-partition-x: no move of it has begun: .*take its name for that of a partition/);
});

it('topics with the same name differ by their brokers, and check refuses to move a topic onto itself', async () => {
  const [source, destination] = await applications();
  await Promise.all([source.create('orders', 2), destination.create('orders', 2)]);
  const owners = [way.from, way.to].map(async ({ adminUrl }) => {
    const admin = new PulsarAdmin({ urls: [adminUrl] });
    return expectOk(await admin.identity(`persistent://${source.nameOf('orders')}`)).replace(/ \d+$/, '');
  });
  expect(new Set(await Promise.all(owners)).size).toBe(2);

  const alias = (url: string) => url.replace('127.0.0.1', 'localhost');
  const { serviceUrl, adminUrl } = way.from;
  const clusters = [way.from, { name: way.to.name, serviceUrl: alias(serviceUrl), adminUrl: alias(adminUrl) }];
  const { code, output } = await ReplicatorProcess.run({ ...settingsOf(source, destination), clusters }, 'check');

  expect([code, output]).toEqual([1, expect.stringContaining('the topic would be moved onto itself')]);
});

it('the program continues a move that release 851e82d6 has begun, and holds and lifts a fence that it has set', async () => {
  const [source, destination] = await applications();
  await Promise.all([filled(source, 'copying', 2), filled(source, 'fenced')]);
  const installed = await installRelease('851e82d6');
  const released = await ReplicatorProcess.start({ ...settingsOf(source, destination), installed });
  onTestFinished(async () => void (await released.stop()));
  await released.until('all is copied', (now) => now.topics.length === 2 && isCaughtUp(now));
  await expectCall(released, ['cutover', source.nameOf('fenced')], 0, 'Start producers');
  await released.stop();

  const isthmus = await startMoves(source, destination);
  await untilFenced(source, 'fenced');
  await expectCall(isthmus, ['cutover', source.nameOf('fenced'), '--undo'], 0, 'lifted the fence');
  for (const topic of ['copying', 'fenced']) await source.send(topic, numbered(20, 30));
  await cutOverAll(isthmus, 2);

  for (const topic of ['copying', 'fenced']) {
    expect(numbersOf(await destination.consume(topic, 'app', { atLeast: 30 }))).toEqual(numbersOf(numbered(0, 30)));
  }
});
