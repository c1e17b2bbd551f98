/** Tests the program with three clusters that replicate to each other, while a broker is down or a process is killed. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Layout } from 'isthmus';
import { equalShapes, shapeOf } from 'isthmus/core';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { type Broker, openClusters } from '../../../../scripts/real-brokers/brokers.js';
import { expectEqual, waitFor, write } from '../scenario.js';
import { expectOk, type Side, Stage } from '../stage.js';

let stage: Stage;
let c: Broker;
beforeAll(async () => {
  const clusters = await openClusters(3, { quickTakeOver: true });
  c = clusters.all[2] as Broker;
  stage = await Stage.open(clusters);
});
afterAll(() => stage?.close());
afterEach(async () => {
  // A test that fails while the broker is down must not fail the next ones.
  if (c.pid === undefined) await c.restart();
  await stage.clear();
});

const layoutOn = async ({ admin }: Side, topic: string): Promise<Layout> => expectOk(await admin.scalableLayout(topic));

async function splitFirst(side: Side, topic: string): Promise<void> {
  const [first] = (await layoutOn(side, topic)).active;
  expectOk(await side.admin.split(topic, first?.segmentId ?? -1));
}

/** Waits until all clusters have this number of segments, and equal layouts. */
async function expectSegments(sides: readonly Side[], topic: string, segments: number): Promise<void> {
  await waitFor(`${sides.map(({ broker }) => broker.name)} have the same ${segments} segments`, async () => {
    const [first, ...others] = (await Promise.all(sides.map((side) => layoutOn(side, topic)))).map(shapeOf);
    return first?.cells.length === segments && others.every((other) => equalShapes(first, other));
  });
}

/** Waits until every subscription of the replicator has acknowledged all entries. */
async function settleAll(sides: readonly Side[], topic: string): Promise<void> {
  for (const from of sides) {
    for (const to of sides) {
      if (from === to) continue;
      await waitFor(`everything is replicated from ${from.broker.name} to ${to.broker.name}`, async () => {
        const subscription = expectOk(await from.admin.subscriptions(topic)).get(`isthmus.${to.broker.name}`);
        return subscription !== undefined && [...subscription.backlogs.values()].every((backlog) => backlog === 0);
      }).catch(async (error: unknown) => {
        const { backlogs = [] } =
          expectOk(await from.admin.subscriptions(topic)).get(`isthmus.${to.broker.name}`) ?? {};
        throw new Error(`${error}\nbacklogs: ${JSON.stringify([...backlogs])}\n${await stage.describeProcesses()}`);
      });
    }
  }
}

it('while one of three clusters is down, the others replicate and change layouts; after its restart, all three are equal', async () => {
  const [a, b, last] = stage.sides as [Side, Side, Side];
  const [topic, added] = [await stage.topic('mesh'), await stage.topic('added', 1)];
  const one = await stage.replicate(topic, {}, 'one');
  const two = await stage.replicate(topic, {}, 'two');
  const early = write(last, topic, { count: 500, seed: 1, tally: `${topic} early` });
  await splitFirst(a, topic);
  await expectSegments(stage.sides, topic, 3);
  await early;
  await settleAll(stage.sides, topic);

  await c.kill();
  const meanwhile = [
    write(a, topic, { count: 1_000, seed: 3, ratePerSecond: 100 }),
    write(b, topic, { count: 1_000, seed: 5, ratePerSecond: 100 }),
  ];
  await splitFirst(b, topic);
  await expectSegments([a, b], topic, 4);
  for (const process of [one, two]) process.configure({ topics: [topic, added] });
  const more = await write(a, added, { count: 300, seed: 9 });
  await settleAll([a, b], added);
  await one.kill();
  await splitFirst(a, topic);
  await expectSegments([a, b], topic, 5);
  // A process that starts while a cluster is down must replicate between the other clusters.
  await two.kill();
  await one.restart();
  const tallies = await Promise.all(meanwhile);
  await settleAll([a, b], topic);
  await splitFirst(b, topic);
  await expectSegments([a, b], topic, 6);

  await c.restart();
  const late = await write(last, topic, { count: 500, seed: 7, tally: `${topic} late` });
  await expectSegments(stage.sides, topic, 6);
  await splitFirst(last, topic);
  await expectSegments(stage.sides, topic, 7);
  await settleAll(stage.sides, topic);
  await expectEqual(stage, topic, [await early, ...tallies, late], 3_000, stage.sides);
  await settleAll(stage.sides, added);
  await expectEqual(stage, added, [more], 300, stage.sides);
}, 600_000);

it('clusters whose layouts can never become equal replicate to each other, and do not change their layouts endlessly', async () => {
  const topic = await stage.topic('unequal', [3, 2, 4]);
  await stage.replicate(topic);
  const written = await Promise.all(stage.sides.map((side, i) => write(side, topic, { count: 500, seed: i })));
  await settleAll(stage.sides, topic);
  await expectEqual(stage, topic, written, 1_500, stage.sides);
  const epochs = () => Promise.all(stage.sides.map(async (side) => (await layoutOn(side, topic)).epoch));
  const before = await epochs();
  await sleep(5_000);
  expect(await epochs()).toEqual(before);
});

it('if an operator merges the same segments on every cluster, isthmus does not split them again', async () => {
  const topic = await stage.topic('merged', 4);
  const replicator = await stage.replicate(topic);
  // Wait until the clusters have exchanged layouts. Before that, isthmus cannot recognise a merge as an operator's decision.
  await replicator.until('each cluster has received the layouts of the others', ({ topics }) =>
    topics.some(({ clusters }) => {
      const peers = clusters.flatMap((cluster) => cluster.peers);
      return peers.length === 6 && peers.every(({ ageMs }) => ageMs !== undefined);
    }),
  );
  for (const { admin } of stage.sides) {
    const [first, second] = expectOk(await admin.scalableLayout(topic)).active;
    expectOk(await admin.merge(topic, first?.segmentId ?? -1, second?.segmentId ?? -1));
  }
  await expectSegments(stage.sides, topic, 3);
  await sleep(3_000);
  await expectSegments(stage.sides, topic, 3);
});
