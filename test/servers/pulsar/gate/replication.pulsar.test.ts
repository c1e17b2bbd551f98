/** Pulsar's own consumers must read every message on the other cluster once, in the order of each key, whatever fails. */
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { isConverged } from '../../../../scripts/real-brokers/replicator.js';
import { BOTH, expectEqual, FORTH, settle, stored, untilCopied, waitFor, write } from '../scenario.js';
import { expectOk, Stage } from '../stage.js';
import { activeOn, whileWriting } from '../while-writing.js';

let stage: Stage;
beforeAll(async () => {
  stage = await Stage.open({ quickTakeOver: true });
});
afterAll(() => stage?.close());
afterEach(() => stage.clear());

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
