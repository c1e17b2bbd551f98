/** Tests the commands for operators on real clusters. Each command runs in a process of its own. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { FORTH, read, settle, waitFor, write } from '../scenario.js';
import { CHECK, expectOk, Stage } from '../stage.js';

let stage: Stage;
beforeAll(async () => {
  stage = await Stage.open();
});
afterAll(() => stage?.close());

it('isthmus skip skips a held entry, isthmus reset moves the replication to another position, and isthmus end removes all that isthmus created', async () => {
  const [topic, other] = [await stage.topic('operated', 2), await stage.topic('kept', 1)];
  const replicator = await stage.replicate(topic, FORTH);
  const producer = await stage.a.java.producer(`topic://${topic}`, { batching: false });
  const bytes = 5 * 1024 * 1024 - 600;
  await producer.generate({ count: 1, seed: 1, minBytes: bytes, maxBytes: bytes });
  await producer.close();
  const status = await replicator.until('the entry is held', ({ topics }) => remedyIn(topics) !== undefined);
  const command = /isthmus (skip .*)$/.exec(remedyIn(status.topics) ?? '')?.[1] ?? '';
  expect(await replicator.call(...command.split(' '))).toMatchObject({
    code: 0,
    output: expect.stringMatching(/^skipped entry \d+:0 of segment [01], a -> b/),
  });
  const before = await write(stage.a, topic, { count: 200, seed: 2, tally: `before-${topic}` });
  await settle(stage, topic, replicator);

  expect(await replicator.call('pause', topic)).toMatchObject({ code: 0 });
  const missed = await write(stage.a, topic, { count: 100, seed: 3, tally: `missed-${topic}` });
  expect(await replicator.call('reset', topic, '--from', 'latest')).toMatchObject({ code: 0 });
  expect(await replicator.call('resume', topic)).toMatchObject({ code: 0 });
  const after = await write(stage.a, topic, { count: 200, seed: 4, tally: `after-${topic}` });
  await settle(stage, topic, replicator);
  const there = await read(stage, stage.b, topic, 400);
  for (const [tally, missing] of [
    [before, 0],
    [missed, 100],
    [after, 0],
  ] as const) {
    expect(await stage.java.compare(tally, there)).toMatchObject({ missing, duplicatesRight: 0, orderBreaks: 0 });
  }

  expect(await replicator.call('reset', topic, '--from', 'earliest')).toMatchObject({ code: 0 });
  await replicator.until('the entry is held again', ({ topics }) => remedyIn(topics) !== undefined);
  expect(await replicator.call('skip', topic)).toMatchObject({ code: 0 });
  await settle(stage, topic, replicator);
  const added = await read(stage, stage.b, topic, 100);
  expect(await stage.java.compare(missed, added)).toMatchObject({ missing: 0, extra: 0, duplicatesRight: 0 });

  expect(await replicator.call('end', topic)).toMatchObject({
    code: 1,
    output: expect.stringContaining('still selects'),
  });
  const quick = { mergeWindowSeconds: 1, mergeCooldownSeconds: 1 };
  for (const { admin } of [stage.a, stage.b]) {
    expectOk(await admin.setAutoScalePolicy(topic, { ...expectOk(await admin.autoScalePolicy(topic)), ...quick }));
  }
  replicator.configure({ topics: [other] });
  await waitFor('check names what is left', async () =>
    (await replicator.call('check')).output.includes(`isthmus end ${topic}`),
  );
  expect(await replicator.call('end', topic, '--yes')).toMatchObject({ code: 0 });
  expect((await replicator.call('check')).output).not.toContain(topic);
  for (const { admin } of [stage.a, stage.b]) {
    expect([...expectOk(await admin.subscriptions(topic)).keys()]).toEqual([CHECK]);
    expect(expectOk(await admin.autoScalePolicy(topic))).toEqual(quick);
    await waitFor('the segments are merged', async () => {
      return expectOk(await admin.scalableLayout(topic)).active.length === 1;
    });
  }
});

type Topics = Parameters<Parameters<Awaited<ReturnType<Stage['replicate']>>['until']>[1]>[0]['topics'];

function remedyIn(topics: Topics): string | undefined {
  const segments = topics.flatMap(({ directions }) => directions.flatMap((direction) => direction.segments));
  return segments.find(({ held }) => held !== undefined)?.remedy;
}
