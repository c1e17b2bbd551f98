/** Faults while most topics sleep. Pulsar's own clients write and read, and the statistics of its brokers judge the status. */
import { setTimeout as sleep } from 'node:timers/promises';
import { seededRandom } from 'isthmus/testing';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { ReplicatorProcess } from '../../../../scripts/real-brokers/replicator.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import { installRelease, LAST_RELEASE } from '../../../../scripts/releases.js';
import { ConcurrencyLimit } from '../../../../src/platform/index.js';
import { backlogsOf, expectEqual, stored, waitFor, write } from '../scenario.js';
import { sleepingNamespace, untilAsleep } from '../sleep-stage.js';
import { CHECK, expectOk, Stage } from '../stage.js';

let stage: Stage;
beforeAll(async () => {
  stage = await Stage.open();
});
afterAll(() => stage?.close());

const [TOPICS, BUSY, MESSAGES] = [200, 3, 40];
/** "Up to date" allows a lag of 15 s, a backlog is measured every 5 s, and the status of another process can be 2 s old. */
const GREEN_MS = 25_000;

it('200 topics lose nothing and show no false green, while a few are busy and processes come and go', async () => {
  const { namespace, topics, start } = await sleepingNamespace(stage, TOPICS);
  const release = await installRelease(LAST_RELEASE);
  const random = seededRandom(1);
  const running = [await start('p0'), await start('p1'), await start('p2')];
  const first = () => running[0] as ReplicatorProcess;
  await untilAsleep(first(), TOPICS);

  /** Each topic is written once, so that a backlog on its source is as old as that. */
  const unused = [...topics];
  const writes: { topic: string; from: 'a' | 'b'; tally: string; atMs: number; tookMs?: number }[] = [];
  const falseGreens: string[] = [];
  let [isOver, judged] = [false, 0];
  const burst = async (topic: string) => {
    const from = random() < 0.5 ? 'a' : 'b';
    if (random() < 0.2) expectOk(await stage[from].admin.split(topic, 0));
    const tally = await write(stage[from], topic, { count: MESSAGES, seed: 1, ratePerSecond: 10 });
    writes.push({ topic, from, tally, atMs: Date.now() });
  };
  const produce = async () => {
    while (!isOver && unused.length > 0) await burst(unused.splice(Math.floor(random() * unused.length), 1).join());
  };
  /** The backlog cannot tell this, because a copied entry is acknowledged only after its cursor is stored. */
  const missingOf = async ({ topic, from }: (typeof writes)[number]) =>
    (await stored(from === 'a' ? stage.b : stage.a, topic)).reduce((left, { messages }) => left - messages, MESSAGES);
  const judge = async () => {
    for (; !isOver; await sleep(1_000)) {
      const status = await first()
        .status()
        .catch(() => undefined);
      for (const one of writes.filter(({ tookMs }) => tookMs === undefined)) {
        const { topic, from, atMs } = one;
        const backlogs = await backlogsOf(stage[from], topic, `isthmus.${from === 'a' ? 'b' : 'a'}`).catch(
          () => undefined,
        );
        if (backlogs === undefined || backlogs.size === 0) continue;
        if ([...backlogs.values()].every((backlog) => backlog === 0)) one.tookMs = Date.now() - atMs;
        else if (status !== undefined) {
          judged++;
          const lag = status.lags?.find((line) => line.topic === topic && line.from === from);
          const isAsleep = status.topics.find((line) => line.topic === topic)?.isAsleep;
          if (lag?.state !== 'upToDate' || status.atMs - atMs <= (isAsleep ? 0 : GREEN_MS)) continue;
          // The status of one process says nothing of the segments that it lists as `elsewhere`.
          const isOwn = [...backlogs].some(([segmentId, backlog]) => backlog > 0 && !lag.elsewhere.includes(segmentId));
          const missing = isOwn ? await missingOf(one).catch(String) : undefined;
          const line = `after ${status.atMs - atMs} ms: ${JSON.stringify({ ...lag, backlogs: [...backlogs], missing })}`;
          if (!isOwn) console.log(`another process has the backlog ${line}`);
          else if (missing === 0) console.log(`only the acknowledgement is missing ${line}`);
          else falseGreens.push(line);
        }
      }
    }
  };
  const pause = async () => {
    const topic = unused.splice(0, 1).join();
    expect(await first().call('pause', topic)).toMatchObject({ code: 0 });
    await burst(topic);
    return topic;
  };
  const disturb = async () => {
    const paused = await pause();
    let old: ReplicatorProcess | undefined;
    const faults = [
      () => running.shift()?.kill(),
      async () => running.push(await start('p3')),
      () => running.shift()?.stop(),
      async () => running.push(await start('p4')),
      async () => {
        process.kill(running[1]?.pid as number, 'SIGSTOP');
        await sleep(15_000);
        process.kill(running[1]?.pid as number, 'SIGCONT');
      },
      async () => {
        old = await start('old', release);
        await sleep(15_000);
      },
      () => old?.kill(),
      () => Promise.all(running.splice(0, 2).map((one) => one.kill())),
      async () => running.push(await start('p5')),
    ];
    for (const fault of faults) {
      await fault();
      await sleep(12_000);
    }
    expect(await Promise.all(writes.filter(({ topic }) => topic === paused).map(missingOf))).toEqual([MESSAGES]);
    expect(await first().call('resume', paused)).toMatchObject({ code: 0 });
  };
  const disturbing = disturb().finally(() => {
    isOver = true;
  });
  await Promise.all([disturbing, judge(), ...Array.from({ length: BUSY }, produce)]);
  const unloadedAtMs = Date.now();
  await rest(stage.a.broker, 'PUT', `namespaces/${namespace}/unload`);
  await untilAsleep(first(), TOPICS, unloadedAtMs);

  expect(await Promise.all(writes.slice(0, 5).map(missingOf))).toEqual([0, 0, 0, 0, 0]);
  const turns = new ConcurrencyLimit(24);
  await Promise.all(writes.map(({ topic, tally }) => turns.run(() => expectEqual(stage, topic, [tally], MESSAGES))));
  const times = writes.flatMap(({ tookMs }) => tookMs ?? []).sort((x, y) => x - y);
  console.log(
    `${writes.length} topics were written, and a backlog was judged ${judged} times. It ended after: ${times.join(' ')} ms`,
  );
  expect({ falseGreens, isJudged: judged > 30 }).toEqual({ falseGreens: [], isJudged: true });
}, 900_000);

it('a ledger that ends while its topic sleeps is no loss, and a topic whose subscriptions expire stays awake', async () => {
  const { a } = stage;
  const {
    namespace,
    topics: [topic = ''],
    start,
  } = await sleepingNamespace(stage, 1);
  expectOk(await a.admin.setNamespacePolicy(namespace, 'messageTTL', 1));
  const isthmus = await start('one');
  isthmus.configure({ defaults: { messageTtlSeconds: 0 } });
  await untilAsleep(isthmus, 1);
  expectOk(await a.admin.deleteSubscription(topic, CHECK));
  let tally = '';
  for (const seed of [1, 2, 3]) {
    tally = await write(a, topic, { count: 10, seed });
    await untilAsleep(isthmus, 1, Date.now());
    await rest(a.broker, 'PUT', `namespaces/${namespace}/unload`);
    await untilAsleep(isthmus, 1, Date.now() - 1_000);
  }
  await expectEqual(stage, topic, [tally], 30, [stage.b]);
  expectOk(await a.admin.setNamespacePolicy(namespace, 'subscriptionExpirationTime', 60));
  const hasConsumer = async () =>
    JSON.stringify(await rest(a.broker, 'GET', `scalable/${topic}/segments/0/stats`)).includes('isthmus.b.read');
  await waitFor('the topic is awake', hasConsumer, 180_000);
}, 600_000);

it('a subscription that is deleted while its topic sleeps is created again', async () => {
  const { a } = stage;
  const {
    topics: [topic = ''],
    start,
  } = await sleepingNamespace(stage, 1);
  const isthmus = await start('one');
  await write(a, topic, { count: 10, seed: 1 });
  await untilAsleep(isthmus, 1, Date.now());
  expectOk(await a.admin.deleteSubscription(topic, 'isthmus.b'));
  const isBack = async () =>
    expectOk(await a.admin.subscriptions(topic))
      .get('isthmus.b')
      ?.backlogs.get(0) === 0;
  await waitFor('the subscription is back', isBack, 180_000);
  await untilAsleep(isthmus, 1, Date.now());
}, 600_000);

it('the commands merge and end reach a sleeping topic', async () => {
  const {
    topics: [topic = ''],
    start,
  } = await sleepingNamespace(stage, 1);
  const [one, two] = [await start('one'), await start('two')];
  expectOk(await stage.a.admin.split(topic, 0));
  const haveSegments = (count: number) => async () =>
    (await Promise.all(stage.sides.map(({ admin }) => admin.scalableLayout(topic)))).every(
      (layout) => expectOk(layout).active.length === count,
    );
  await waitFor('b follows the split', haveSegments(2));
  await untilAsleep(one, 1, Date.now());
  const ids = expectOk(await stage.a.admin.scalableLayout(topic)).active.map(({ segmentId }) => String(segmentId));
  expect(await one.call('merge', topic, ...ids, '--cluster', 'a')).toMatchObject({ code: 0 });
  await waitFor('both have merged', haveSegments(1));
  const withoutTopic = { topics: { [topic]: { directions: [] } } };
  await untilAsleep(one, 1, Date.now());
  two.configure(withoutTopic);
  expect(await two.call('end', topic, '--yes')).toMatchObject({
    code: 1,
    output: expect.stringContaining('one still replicates it'),
  });
  one.configure(withoutTopic);
  expect(await two.call('end', topic, '--yes')).toMatchObject({ code: 0 });
}, 600_000);
