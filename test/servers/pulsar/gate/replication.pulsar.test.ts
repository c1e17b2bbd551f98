/** Pulsar's own consumers must read every message on the other cluster once, in the order of each key, whatever fails. */
import { afterAll, afterEach, beforeAll, expect, it, onTestFinished } from 'vitest';
import { loadBalancer } from '../../../../scripts/real-brokers/gateways.js';
import { freePorts } from '../../../../scripts/real-brokers/ports.js';
import { isConverged } from '../../../../scripts/real-brokers/replicator.js';
import { BOTH, expectEqual, FORTH, settle, stored, untilCopied, waitFor, write } from '../scenario.js';
import { expectOk, type Side, Stage } from '../stage.js';

let stage: Stage;
beforeAll(async () => {
  stage = await Stage.open({ quickTakeOver: true });
});
afterAll(() => stage?.close());
afterEach(() => stage.clear());

/** Writes on some clusters before, during and after a step. Returns the records of the messages, and their number. */
async function whileWriting(sides: readonly Side[], topic: string, step: () => Promise<void>) {
  let isDone = false;
  const writing = sides.map(async (side) => {
    const tallies: string[] = [];
    for (let seed = 1, isLast = false; !isLast; seed++) {
      isLast = isDone;
      tallies.push(await write(side, topic, { count: 300, seed, ratePerSecond: 100, batchDelayMs: 50 }));
    }
    return tallies;
  });
  const stepping = step().finally(() => {
    isDone = true;
  });
  const [rounds] = await Promise.all([Promise.all(writing), stepping]);
  return { written: [...new Set(rounds.flat())], count: 300 * rounds.flat().length };
}

const activeOn = async ({ admin }: Side, topic: string) => expectOk(await admin.scalableLayout(topic)).active;

it('with equal layouts, entries are copied unchanged except for the added origin and the checksum', async () => {
  const topic = await stage.topic('verbatim');
  const replicator = await stage.replicate(topic, FORTH);
  const written = await write(stage.a, topic, { count: 2_000, seed: 1 });
  await settle(stage, topic, replicator);
  const [there, here] = [await stored(stage.a, topic), await stored(stage.b, topic)];
  expect(here.map(({ content }) => content)).toEqual(there.map(({ content }) => content));
  expect(new Set(here.map(({ replicatedFrom }) => replicatedFrom))).toEqual(new Set(['a']));
  const { topics } = await replicator.status();
  expect(topics[0]?.directions[0]?.counters).toMatchObject({
    verbatimEntries: there.length,
    rebatchedEntries: 0,
    duplicates: {},
  });
  await expectEqual(stage, topic, [written], 2_000);
});

it('in both directions, with a split on each cluster and a killed process, every message is stored once', async () => {
  const { a, b } = stage;
  const topic = await stage.topic('both');
  const replicator = await stage.replicate(topic);
  const { written, count } = await whileWriting([a, b], topic, async () => {
    await untilCopied(replicator);
    expectOk(await a.admin.split(topic, 0));
    await replicator.kill();
    expectOk(await b.admin.split(topic, 1));
    await replicator.restart();
    for (const side of [a, b]) {
      await waitFor('both splits are copied', async () => (await activeOn(side, topic)).length === 4);
    }
    await replicator.until('the layouts are equal', isConverged);
  });
  await settle(stage, topic, replicator, BOTH);
  await expectEqual(stage, topic, written, count);
});

it('through load balancers that have a dead member and are down during a split, every message is stored once', async () => {
  const { a, b } = stage;
  const ports = await freePorts('dead', 'aService', 'aAdmin', 'bService', 'bAdmin');
  const fronts = [
    [ports.aService, a.broker.serviceUrl],
    [ports.aAdmin, a.broker.adminUrl],
    [ports.bService, b.broker.serviceUrl],
    [ports.bAdmin, b.broker.adminUrl],
  ] as const;
  const start = () =>
    Promise.all(fronts.map(([port, url]) => loadBalancer(() => [ports.dead, Number(new URL(url).port)], { port })));
  let balancers = await start();
  const stop = () => {
    for (const balancer of balancers) balancer.close();
  };
  onTestFinished(stop);
  const urls = (service: number, admin: number) => ({
    serviceUrls: `pulsar://127.0.0.1:${service}`,
    adminUrls: `http://127.0.0.1:${admin}`,
  });
  const clusters = { a: urls(ports.aService, ports.aAdmin), b: urls(ports.bService, ports.bAdmin) };
  const topic = await stage.topic('balanced');
  const replicator = await stage.replicate(topic, { ...FORTH, clusters });
  const { written, count } = await whileWriting([a], topic, async () => {
    await untilCopied(replicator);
    stop();
    expectOk(await a.admin.split(topic, 0));
    expect(await activeOn(b, topic)).toHaveLength(2);
    balancers = await start();
    await waitFor('the split is copied', async () => (await activeOn(b, topic)).length === 3);
  });
  await settle(stage, topic, replicator);
  await expectEqual(stage, topic, written, count);
});
