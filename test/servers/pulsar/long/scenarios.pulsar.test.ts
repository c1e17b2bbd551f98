/**
 * Tests the program on two real clusters: Pulsar's own consumers must read every message on the other cluster once, in the order
 * of each key.
 */
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { isConverged } from '../../../../scripts/real-brokers/replicator.js';
import { BOTH, expectEqual, FORTH, settle, untilCopied, waitFor, write } from '../scenario.js';
import { expectOk, type Side, Stage } from '../stage.js';

let stage: Stage;
beforeAll(async () => {
  stage = await Stage.open({ quickTakeOver: true });
});
afterAll(() => stage?.close());
afterEach(() => stage.clear());

it('if applications write only on one cluster, the pins of both directions release their messages', async () => {
  const topic = await stage.topic('standby');
  await settle(stage, topic, await stage.replicate(topic), BOTH);
  await write(stage.a, topic, { count: 500, seed: 1, ratePerSecond: 100 });
  await waitFor(
    'the pins keep no entries',
    async () => {
      const isEmpty = async ({ admin }: Side, pin: string) =>
        [
          ...(expectOk(await admin.subscriptions(topic))
            .get(pin)
            ?.backlogs.values() ?? []),
        ].every((one) => one === 0);
      return (await isEmpty(stage.a, 'isthmus.pin.b')) && isEmpty(stage.b, 'isthmus.pin.a');
    },
    180_000,
  );
});

it('a configured topic that does not exist is reported, and replicated after it was created; other topics do not wait for it', async () => {
  const topic = await stage.topic('present');
  const late = `${topic}-late`;
  for (const { admin } of [stage.a, stage.b]) expectOk(await admin.createScalable(late, 2));
  expectOk(await stage.b.admin.deleteScalable(late));
  const replicator = await stage.replicate(topic, { ...FORTH, topics: [late, topic] });
  const written = await write(stage.a, topic, { count: 300, seed: 5 });
  await settle(stage, topic, replicator);
  await expectEqual(stage, topic, [written], 300);
  expect(replicator.log).toContain(`topic ${late} on cluster b: it does not exist`);
  expectOk(await stage.b.admin.createScalable(late, 2));
  await replicator.until('the missing topic is replicated too', ({ topics }) => topics.length === 2);
});

it('after concurrent layout changes on both clusters, the layouts become equal and every message is stored once', async () => {
  const topic = await stage.topic('layouts');
  const replicator = await stage.replicate(topic);
  const written = [
    write(stage.a, topic, { count: 4_000, seed: 3, ratePerSecond: 300 }),
    write(stage.b, topic, { count: 4_000, seed: 4, ratePerSecond: 300 }),
  ];
  await untilCopied(replicator);
  expectOk(await stage.a.admin.split(topic, 0));
  // A request that is repeated after a broken connection is refused, although it has worked. So the layout is checked instead.
  const answer = await stage.a.admin.rebucket(topic, 1, 8);
  const { active } = expectOk(await stage.a.admin.scalableLayout(topic));
  expect(active.at(-1)?.entryBucketSplits, JSON.stringify({ answer, active })).toHaveLength(7);
  await replicator.until('the layouts are equal', isConverged);
  const before = expectOk(await stage.a.admin.scalableLayout(topic)).active;
  const [first, second] = before;
  await Promise.all([
    stage.a.admin.split(topic, before.at(-1)?.segmentId ?? 0),
    stage.b.admin.rebucket(topic, expectOk(await stage.b.admin.scalableLayout(topic)).active[0]?.segmentId ?? 0, 4),
  ]);
  await replicator.until('the layouts are equal again', isConverged);
  // Merge two segments on only one cluster. isthmus must make the layouts equal again without losing a message.
  if (first !== undefined && second !== undefined) await stage.a.admin.merge(topic, first.segmentId, second.segmentId);
  await replicator.until('the layouts are equal after the merge', isConverged);
  const tallies = await Promise.all(written);
  await settle(stage, topic, replicator, BOTH);
  await expectEqual(stage, topic, tallies, 8_000);
});
