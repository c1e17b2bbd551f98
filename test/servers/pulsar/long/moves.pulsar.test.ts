/** Moves between a broker of Pulsar 4.0 and one of 5.0, judged by the Java clients of both versions. */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import type { Cluster } from '../../../../scripts/real-brokers/brokers.js';
import { isCaughtUp, ReplicatorProcess } from '../../../../scripts/real-brokers/replicator.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import type { StatusDocument } from '../../../../src/pulsar/cli/status/index.js';
import { chosenPartition } from '../../../support/moves.js';
import { expectCall, MoveStage } from '../move-stage.js';

let stage: MoveStage;

beforeAll(async () => {
  stage = await MoveStage.open();
});
afterAll(() => stage?.close());

type Moves = Parameters<MoveStage['start']>[0];

async function start(moves: Moves): Promise<ReplicatorProcess> {
  const isthmus = await stage.start(moves);
  onTestFinished(async () => void (await isthmus.stop()));
  return isthmus;
}

/** Creates a classic topic with the subscription `app` and some messages. */
async function filled(cluster: Cluster, partitions: number, count = 200, name?: string) {
  const topic = await stage.classic(cluster, partitions, name);
  const apps = stage.onClassic(cluster, topic);
  await apps.subscribe(APP);
  await apps.produce({ count, batchMessages: 10 });
  return { topic, apps };
}

const APP = { subscription: 'app', type: 'Failover', quietMs: 2_000 } as const;

const numbersOf = (messages: readonly { number: number }[]) =>
  messages.map(({ number }) => number).sort((a, b) => a - b);
const range = (from: number, to: number) => Array.from({ length: to - from }, (_, i) => from + i);
const causes = ({ problems = [] }: StatusDocument, code: string) =>
  problems.flatMap((one) => (one.code === code ? one.cause : []));
const topicsOf = async (cluster: Cluster, namespace: string) =>
  (await rest(cluster, 'GET', `persistent/${namespace}`)) as string[];

async function subscriptionsOf(cluster: Cluster, partition: string): Promise<string[]> {
  const stats = (await rest(cluster, 'GET', `persistent/${partition}/stats`)) as {
    subscriptions: Record<string, { isDurable: boolean }>;
  };
  return Object.entries(stats.subscriptions)
    .flatMap(([name, { isDurable }]) => (isDurable ? name : []))
    .sort();
}

it('with the hash go, each key arrives in the partition that the Go client chooses', async () => {
  const { old } = stage;
  const topic = await stage.classic(old, 3);
  const [as, apps] = [`${topic}-go`, stage.onClassic(old, topic)];
  await apps.subscribe(APP);
  await apps.produce({ count: 200, batchMessages: 10, keyPrefix: 'Müller ', keys: 10_000_000 });
  const isthmus = await start({ [topic]: { from: 'old', to: 'old', as, partitions: 7, hash: 'go' } });
  await isthmus.until('all is copied', isCaughtUp);
  await expectCall(isthmus, `verify ${topic}`, 0, '200 messages');

  const arrived = await stage.onClassic(old, as).consume({ ...APP, count: 200 });
  const partitions = Object.fromEntries(arrived.map(({ key, partition }) => [key, partition]));
  const misplacedFor = (hash: 'go' | 'java') =>
    arrived.filter(({ key, partition }) => chosenPartition({ partitionKey: key }, hash, 7) !== partition);
  expect(numbersOf(arrived)).toEqual(range(0, 200));
  // The Go client 0.21.0 has chosen these two partitions.
  expect(partitions).toMatchObject({ 'Müller 7919': 1, 'Müller 71271': 5 });
  expect(misplacedFor('go')).toEqual([]);
  expect(misplacedFor('java')).not.toEqual([]);
});

it('check and run refuse a bad move with the same words, and change nothing', async () => {
  const { old } = stage;
  const space = await stage.namespace(old);
  for (const name of ['grown', 'hashless', 'taken']) await filled(old, 3, 200, `${space}/${name}`);
  await stage.classic(old, 0, `${space}/empty`);
  await stage.classic(old, 0, `${space}/plain`);
  await sleep(1_500);
  await rest(old, 'POST', `persistent/${space}/grown/partitions`, 4);
  const refusals = {
    grown: [{ partitions: 2 }, 'messages from before partitions were added'],
    hashless: [{ partitions: 5 }, 'from 3 partitions to 5 partitions needs the hash'],
    empty: [{ as: `${space}/taken` }, 'has messages already'],
    missing: [{}, 'the source does not exist on old'],
    plain: [{ segments: 2 }, 'old has no scalable topics'],
  } as const;
  const moves = Object.fromEntries(
    Object.entries(refusals).map(([name, [own]]) => [
      `${space}/${name}`,
      { from: 'old', to: 'old', as: `${space}/${name}-new`, ...own },
    ]),
  );
  const before = await topicsOf(old, space);

  const checked = await ReplicatorProcess.run(stage.settings(moves), 'check');
  const isthmus = await start(moves);
  const status = await isthmus.until('all moves are refused', (now) => causes(now, 'moveRefused').length === 5);

  expect(checked.code).toBe(1);
  expect(checked.output).toContain('60 keys of the source fit java');
  for (const [, text] of Object.values(refusals)) {
    expect(checked.output).toContain(text);
    expect(causes(status, 'moveRefused').join()).toContain(text);
  }
  expect((await topicsOf(old, space)).sort()).toEqual(before.sort());
  expect(await subscriptionsOf(old, `${space}/hashless-partition-0`)).toEqual(['app']);

  const corrected = (name: string, own: object) => ({ [`${space}/${name}`]: { ...moves[`${space}/${name}`], ...own } });
  isthmus.configure({
    moves: { ...corrected('grown', { accept: 'grown' }), ...corrected('hashless', { hash: 'murmur3' }) },
  });
  await isthmus.until(
    'the corrected moves run',
    (now) =>
      now.topics.length === 2 && isCaughtUp(now) && now.problems?.every(({ code }) => code === 'leftBehind') === true,
  );
  expect(isthmus.log).toContain('hash is murmur3, but 60 keys of the source fit java');
  await expectCall(isthmus, 'check', 0, /acknowledgmentAtBatchIndexLevelEnabled is off/);

  await rest(old, 'POST', `namespaces/${space}/deduplication`, true);
  await rest(old, 'POST', `namespaces/${space}/messageTTL`, 86_400);
  await rest(old, 'POST', `namespaces/${space}/subscriptionExpirationTime`, 600);
  await rest(old, 'POST', `namespaces/${space}/backlogQuota`, { limitSize: 2 ** 30, policy: 'producer_exception' });
  const { output } = await isthmus.call('check', '--verbose');
  for (const risk of [
    'with deduplication, the brokers drop new messages',
    'the destination has a time to live of 86400 s',
    'the destination has a limit of 600 min',
    'the destination has a backlog quota (producer_exception)',
  ]) {
    expect(output).toContain(risk);
  }
});

it('a pattern moves a whole namespace with its schemas, and a second move copies those copies', async () => {
  const { old, new: next } = stage;
  const [space, later] = [await stage.namespace(old, next), await stage.namespace(next)];
  await rest(next, 'POST', `namespaces/${space}/schemaValidationEnforced`, true);
  const topics = { single: 0, four: 4 };
  for (const [name, partitions] of Object.entries(topics)) {
    const apps = stage.onClassic(old, await stage.classic(old, partitions, `${space}/${name}`));
    await apps.subscribe(APP);
    await apps.produce({ count: 200, batchMessages: 10, hasSchema: true });
  }
  const first = await start({ [`${space}/*`]: { from: 'old', to: 'a' } });
  await first.until('both topics are copied', (now) => now.topics.length === 2 && isCaughtUp(now));
  await expectCall(first, 'status', 0, `${space}/four: moves to ${space}/four, from 4 partitions to 4 partitions`);
  await expectCall(first, 'cutover --all', 0, '2 topics: 2 done');
  first.configure({ moves: {} });
  await expectCall(first, 'end --all', 0, '2 topics: 2 done');
  expect(await subscriptionsOf(old, `${space}/single`)).toEqual(['app']);
  expect(await subscriptionsOf(next, `${space}/four-partition-3`)).toEqual(['app']);
  await first.stop();

  await stage.onClassic(next, `${space}/four`).consume({ ...APP, count: 50 });
  const left = await stage.onClassic(next, `${space}/four`).consume({ ...APP, acknowledge: false });
  const second = await start({
    [`${space}/four`]: { from: 'a', to: 'a', as: `${later}/three`, partitions: 3, hash: 'java' },
  });
  await second.until('the copies are copied', isCaughtUp);
  await expectCall(
    second,
    `cutover ${space}/four`,
    0,
    /200 messages compared, all equal\n.*left behind: the order of publish times/,
  );
  expect(left).toHaveLength(150);
  expect(numbersOf(await stage.onClassic(next, `${later}/three`).consume(APP))).toEqual(numbersOf(left));
  expect(await rest(next, 'GET', `schemas/${later}/three/schema`)).toMatchObject({ type: 'STRING' });
});

it('a cut-over can be tried, undone and repeated, reports messages that pass its fence, and ends with terminate', async () => {
  const { old } = stage;
  const { topic, apps } = await filled(old, 2);
  const as = `${topic}-new`;
  const isthmus = await start({ [topic]: { from: 'old', to: 'old', as } });
  const send = (first: number, to = apps) => to.produce({ first, count: 20, timeoutMs: 2_000 });
  await isthmus.until('all is copied', isCaughtUp);
  await expectCall(
    isthmus,
    `cutover ${topic} --dry-run --verbose`,
    0,
    /would move the subscription app with \d+ entries left/,
  );
  expect(await subscriptionsOf(old, `${as}-partition-0`)).not.toContain('app');

  const consumer = stage.clients.consume(old, topic, { subscription: 'app', type: 'Failover' });
  await expect
    .poll(() => rest(old, 'GET', `persistent/${topic}/partitioned-stats`))
    .toMatchObject({ subscriptions: { app: { msgBacklog: 0 } } });
  const steps: string[] = [];
  const cutting = isthmus.callWatching((text) => steps.push(text), 'cutover', topic);
  await expect.poll(() => steps.join('')).toContain('stop the consumers of app now');
  expect((await send(200)).stored).toHaveLength(20);
  const consumed = await consumer.end();
  expect((await cutting).output).toContain('Start producers and consumers');
  await expect(send(1_000)).rejects.toThrow(/exclusive producer/);

  await expectCall(isthmus, `cutover ${topic} --undo`, 0, 'lifted the fence');
  await expect.poll(async () => (await send(220)).stored).toHaveLength(20);
  await expectCall(isthmus, `cutover ${topic}`, 0, '240 messages compared, all equal');

  await isthmus.kill();
  expect((await send(240)).stored).toHaveLength(20);
  await isthmus.restart();
  await isthmus.until('the late messages are reported', (now) => causes(now, 'fenceBroken').length === 1);
  await expectCall(isthmus, `cutover ${topic}`, 0, '20 messages reached the source after it');
  await isthmus.until('the report has ended', (now) => causes(now, 'fenceBroken').length === 0);

  await send(260, stage.onClassic(old, as));
  await expectCall(isthmus, `cutover ${topic} --undo`, 1, 'the destination has messages that the source lacks');
  await expectCall(isthmus, `cutover ${topic} --terminate`, 0, 'terminated the source');
  await expectCall(isthmus, `cutover ${topic} --undo --force`, 1, 'the source is terminated');
  await isthmus.stop();
  expect(await subscriptionsOf(old, `${as}-partition-0`)).toEqual(['app']);
  await expect(send(1_000)).rejects.toThrow(/terminated/);
  const arrived = await stage.onClassic(old, as).consume(APP);
  expect([...new Set(numbersOf([...consumed, ...arrived]))]).toEqual(range(0, 280));
  expect(numbersOf(arrived)[0]).toBeGreaterThanOrEqual(200);
});

it('a gap stops the cut-over until verify has filled it, and a changed or deleted destination stops the move', async () => {
  const { old } = stage;
  const space = await stage.namespace(old);
  const { topic, apps } = await filled(old, 3, 100, `${space}/source`);
  const as = `${space}/target`;
  const isthmus = await start({ [topic]: { from: 'old', to: 'old', as, partitions: 2, hash: 'java' } });
  await isthmus.until('all is copied', isCaughtUp);
  await expectCall(isthmus, `pause ${topic}`, 0, 'paused');
  await apps.produce({ first: 100, count: 100, batchMessages: 10 });
  await expectCall(isthmus, `reset ${topic} --from latest`, 0, 'starts again');
  await expectCall(isthmus, `resume ${topic}`, 0, 'resumed');
  await expectCall(isthmus, `cutover ${topic}`, 1, /100 messages missing.*add --force/);
  await expectCall(isthmus, `verify ${topic} --repair`, 0, '100');
  await expectCall(isthmus, `verify ${topic}`, 0, '200 messages');

  await rest(old, 'POST', `persistent/${as}/partitions`, 3);
  await isthmus.until('the move has stopped', (now) =>
    causes(now, 'moveRefused').join().includes('has 3 partitions instead of 2'),
  );
  await expectCall(isthmus, `cutover ${topic}`, 1, 'has more partitions since the move began');

  const other = `${space}/other`;
  isthmus.configure({ moves: { [topic]: { from: 'old', to: 'old', as: other } } });
  await isthmus.until('the next move runs', (now) => now.topics[0]?.move?.as === other && isCaughtUp(now));
  const producing = apps.produce({ first: 200, ratePerSecond: 100 });
  onTestFinished(async () => void (await producing.end()));
  await rest(old, 'DELETE', `persistent/${other}/partitions?force=true`);
  await isthmus.until('the move has stopped', (now) =>
    causes(now, 'moveRefused').join().includes('the destination was deleted'),
  );
  expect((await topicsOf(old, space)).filter((name) => name.includes('/other'))).toEqual([]);
});
