/** People run a drill on the standby of a scalable topic, clear it and swap the clusters, with Pulsar's own consumers. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { ReplicatorProcess } from '../../../../scripts/real-brokers/replicator.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import { backlogsOf, untilMirrors, waitFor, write } from '../scenario.js';
import { expectOk, type Side, Stage } from '../stage.js';

let stage: Stage;
beforeAll(async () => {
  stage = await Stage.open({ quickTakeOver: true, shortChecks: true });
});
afterAll(() => stage?.close());

const APP = 'app';
const REFUSED = { code: 1, output: expect.stringMatching(/100 messages .* without evidence .* add --yes/) };
const FOLLOWED = { subscriptions: [APP], active: 'a' };

/** Both clusters have a backlog of 100 messages. */
async function filled(name: string, defaults: object, namespace?: string) {
  const topic = await stage.topic(name, 1, namespace);
  const isFollowed = defaults === FOLLOWED;
  for (const { admin } of isFollowed ? [stage.a] : stage.sides)
    expectOk(await admin.putSubscription(topic, APP, 'STREAM'));
  const replicator = await stage.replicate(topic, { defaults });
  if (isFollowed) await untilMirrors(replicator, 1);
  await write(stage.a, topic, { count: 100, seed: 1, ratePerSecond: 200 });
  const move = (...flags: string[]) => replicator.call('switch', topic, APP, ...flags);
  // A dry run waits for replication.
  expect(await move('--from', 'a', '--to', 'b', '--dry-run')).toMatchObject({ code: 0 });
  const clear = ({ broker }: Side) => rest(broker, 'POST', `scalable/${topic}/subscriptions/${APP}/skip-all`);
  const consumer = ({ java }: Side) => java.streamConsumer(`topic://${topic}`, APP);
  return { topic, replicator, move, clear, consumer };
}

const untilFailure = (replicator: ReplicatorProcess, text: string) =>
  replicator.until(
    `the status says "${text}"`,
    ({ topics }) => topics.some(({ subscriptions }) => subscriptions.some(({ failure }) => failure?.includes(text))),
    120_000,
  );

it.concurrent('a switch with swapped clusters is refused each time, and the right one needs no flag', async () => {
  const { move, clear, consumer } = await filled('swapped', {});
  await clear(stage.b);
  for (const _ of [1, 2]) expect(await move('--from', 'b', '--to', 'a')).toEqual(REFUSED);
  const application = await consumer(stage.a);
  expect((await application.read({ count: 100 })).messages).toHaveLength(100);
  await application.close();
  expect(await move('--from', 'a', '--to', 'b')).toMatchObject({ code: 0 });
}, 400_000);

it.concurrent('a drill takes nothing from an application that restarts, and `resync` makes the standby a mirror again', async () => {
  const { a, b } = stage;
  const { topic, replicator, move, consumer } = await filled('drill', FOLLOWED);
  const resync = (...flags: string[]) => replicator.call('resync', topic, APP, ...flags);
  const backlogOn = async (side: Side) => (await backlogsOf(side, topic, APP)).get(0);
  const application = await consumer(a);
  await application.read({ count: 100 });
  await waitFor('b follows', async () => (await backlogOn(b)) === 0, 120_000);
  await application.close();
  await write(a, topic, { count: 100, seed: 2, ratePerSecond: 200 });
  const drill = await consumer(b);
  expect((await drill.read({ count: 100 })).messages).toHaveLength(100);
  await untilFailure(replicator, 'syncing has stopped');
  await waitFor(
    'a failover from b is prepared',
    async () => (await move('--lost', 'b', '--to', 'a', '--dry-run')).output.includes('would ask first: 100'),
    120_000,
  );
  expect(await resync('--from', 'a', '--to', 'b')).toMatchObject({
    code: 1,
    output: expect.stringContaining('Stop them first'),
  });
  await drill.close();
  expect(await move('--lost', 'b', '--to', 'a')).toEqual(REFUSED);
  expect(await resync('--from', 'b', '--to', 'a')).toMatchObject({
    code: 1,
    output: expect.stringContaining('of app is a'),
  });
  expect(await resync('--from', 'a', '--to', 'b', '--yes')).toEqual({
    code: 0,
    output: expect.stringContaining('now a mirror'),
  });
  expect(await move('--from', 'a', '--to', 'b', '--dry-run')).toMatchObject({
    code: 0,
    output: expect.stringContaining('would continue with 100 messages'),
  });
  expect((await (await consumer(a)).read({ count: 100 })).messages).toHaveLength(100);
  await waitFor('b follows again', async () => (await backlogOn(b)) === 0, 120_000);
}, 400_000);

it.concurrent("an expiry of subscriptions spares the standby's", async () => {
  const { b } = stage;
  for (const { broker } of stage.sides) await rest(broker, 'PUT', 'namespaces/public/expiring');
  const { topic } = await filled('kept', FOLLOWED, 'public/expiring');
  expectOk(await b.admin.putSubscription(topic, 'unlisted', 'STREAM'));
  await rest(b.broker, 'POST', 'namespaces/public/expiring/subscriptionExpirationTime', 1);
  await waitFor(
    'a younger subscription expires',
    async () => (await backlogsOf(b, topic, 'unlisted')).size === 0,
    300_000,
  );
  expect((await backlogsOf(b, topic, APP)).get(0)).toBeGreaterThan(0);
}, 400_000);

it.concurrent('a subscription that was deleted and returns at the end takes nothing from the mirror', async () => {
  const { a, b } = stage;
  const { topic, replicator, clear, consumer } = await filled('returned', FOLLOWED);
  const backlog = async () => (await backlogsOf(b, topic, APP)).get(0);
  const resync = () => replicator.call('resync', topic, APP, '--from', 'a', '--to', 'b', '--yes');
  expect(await resync()).toMatchObject({ code: 0 });
  const before = await backlog();
  await rest(a.broker, 'DELETE', `scalable/${topic}/subscriptions/${APP}`);
  await untilFailure(replicator, 'lacks the subscription');
  expectOk(await a.admin.putSubscription(topic, APP, 'STREAM'));
  await clear(a);
  await consumer(a);
  await untilFailure(replicator, 'deleted and created again');
  // Two advances of a mirror would have passed.
  await new Promise((resolve) => setTimeout(resolve, 70_000));
  expect(before).toBeGreaterThan(0);
  expect(await backlog()).toBe(before);
  expect(await resync()).toMatchObject({ code: 0 });
  await waitFor('b follows again', async () => (await backlog()) === 0, 120_000);
}, 400_000);
