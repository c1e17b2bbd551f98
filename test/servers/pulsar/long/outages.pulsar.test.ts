/** Brokers are killed, paused and restarted. Replication must continue, and no stored entry may be lost. */
import type { SendResult } from 'isthmus';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { type Broker, startBrokers } from '../../../../scripts/real-brokers/brokers.js';
import { PulsarAdmin } from '../../../../src/pulsar/adapter/index.js';
import type { StatusDocument } from '../../../../src/pulsar/cli/status/index.js';
import { chain, sendOf } from '../../../../src/testing/remote-lane.js';
import { consumed, openLane, Stage as RemoteStage, readBack, Topic, until } from '../remote-stage.js';
import { expectEqual, FORTH, settle, write } from '../scenario.js';
import { expectOk, Stage } from '../stage.js';

let stage: Stage;
let a: Broker;
let b: Broker;
const ends: (() => Promise<unknown>)[] = [];
beforeAll(async () => {
  const brokers = await startBrokers(2, { quickTakeOver: true });
  [a, b] = brokers.all as [Broker, Broker];
  stage = await Stage.open(brokers);
});
afterAll(() => stage?.close());
afterEach(async () => {
  for (const end of ends.splice(0)) await end();
  await stage.clear();
});

it('after the destination broker was killed and restarted, every message is stored once', async () => {
  const topic = await stage.topic('destination');
  const replicator = await stage.replicate(topic, FORTH);
  const written = write(stage.a, topic, { count: 4_000, seed: 11, ratePerSecond: 200 });
  const entries = (status: StatusDocument) => status.topics[0]?.directions[0]?.counters.verbatimEntries ?? 0;
  await replicator.until('replication is running', (status) => entries(status) > 100);
  await b.kill();
  await b.restart();
  const tally = await written;
  await settle(stage, topic, replicator);
  await expectEqual(stage, topic, [tally], 4_000);
});

it('after the source broker was killed and restarted, every message is stored once on the destination', async () => {
  const topic = await stage.topic('source');
  const replicator = await stage.replicate(topic, FORTH);
  const tally = await write(stage.a, topic, { count: 2_000, seed: 13 });
  await settle(stage, topic, replicator);
  await a.kill();
  await a.restart();
  await write(stage.a, topic, { count: 1_000, seed: 15 });
  await settle(stage, topic, replicator);
  await expectEqual(stage, topic, [tally], 3_000);
});

it('a split segment that got no entries after a restart of its broker is drained, and its successors are replicated', async () => {
  const topic = await stage.topic('restarted', 1);
  const replicator = await stage.replicate(topic, FORTH);
  const tally = await write(stage.a, topic, { count: 300, seed: 17 });
  await settle(stage, topic, replicator);
  await a.restart();
  expectOk(await stage.a.admin.split(topic, 0));
  await write(stage.a, topic, { count: 300, seed: 19 });
  await settle(stage, topic, replicator);
  await expectEqual(stage, topic, [tally], 600);
});

it('entries that a remote has reported as stored are still there after the broker was killed', async () => {
  const lanes = new RemoteStage(a);
  ends.push(() => lanes.end());
  const topic = await Topic.create(a, 1);
  const client = lanes.client();
  const remote = lanes.remote(topic, client);
  const lane = await openLane(remote, 0);
  for (const step of chain(1, 2_000)) lane.producer.send(sendOf(...step));
  await until(() => lane.results.length >= 100);
  await a.kill();
  await until(() => lane.results.length === 2_000);
  const isStored = (result: SendResult) => result.type === 'stored';
  expect(lane.results.find((result) => !isStored(result))?.type).toBe('ambiguous');
  expect(await remote.open({ segmentId: 5, createdAtMs: 0 }, 0, () => undefined)).toMatchObject({
    type: 'unavailable',
  });
  await a.restart();
  const next = await openLane(remote, 0);
  const found = await readBack(remote, 0, await next.producer.barrier());
  expect(found.length).toBeGreaterThanOrEqual(lane.results.filter(isStored).length);
  expect(found).toEqual(chain(1, found.length).map(([position]) => position));
  const all = await consumed(client, await topic.segmentTopic(0));
  expect(all).toHaveLength(found.length);
  await next.producer.close();
});

it('a broker answers again after a pause, and keeps its data when it is killed or stopped', async () => {
  const topic = `topic://${await stage.topic('kept', 1)}`;
  const { admin, java } = stage.a;
  await (await java.producer(topic)).send([{ key: 'k', text: 'v' }]);
  a.pause();
  const hung = new PulsarAdmin({ urls: [a.adminUrl], timeoutMs: 1_000 });
  // On a busy machine, the signal can reach some threads of the broker only after the request.
  await expect.poll(() => hung.scalableLayout(topic), { timeout: 20_000 }).toMatchObject({ type: 'unavailable' });
  a.resume();
  expect(await admin.scalableLayout(topic)).toMatchObject({ type: 'ok' });
  await a.kill();
  expect(await hung.scalableLayout(topic)).toMatchObject({ type: 'unavailable' });
  await a.restart();
  await a.restart();
  expect(await (await java.streamConsumer(topic, 's')).read({ count: 1 })).toMatchObject({ count: 1 });
  expect(a.logTail()).not.toBe('');
});
