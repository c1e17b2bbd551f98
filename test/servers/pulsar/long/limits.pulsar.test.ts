/** Tests replication while brokers delete old segments, expire messages, merge segments, limit rates or move topics. */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { isCaughtUp, isConverged, type ReplicatorProcess } from '../../../../scripts/real-brokers/replicator.js';
import { rest } from '../../../../scripts/real-brokers/rest.js';
import { backlogsOf, expectEqual, FORTH, read, settle, untilCopied, waitFor, write } from '../scenario.js';
import { expectOk, type Side, Stage } from '../stage.js';

let stage: Stage;
beforeAll(async () => {
  stage = await Stage.open({ shortChecks: true });
  for (const { broker } of [stage.a, stage.b]) {
    for (const name of ['expiring', 'limited', 'moved']) await rest(broker, 'PUT', `namespaces/public/${name}`);
  }
});
afterAll(() => stage?.close());

/** Once a minute, brokers look for segments to delete and for expired messages. */
const CHECK_MS = 60_000;
const UNTIL_CHECKED = { timeout: 5 * CHECK_MS };

async function segmentIds(side: Side, topic: string): Promise<readonly number[]> {
  return [...expectOk(await side.admin.scalableLayout(topic)).segments.keys()].sort((x, y) => x - y);
}

function segmentsOf(status: Awaited<ReturnType<ReplicatorProcess['status']>>) {
  return status.topics[0]?.directions[0]?.segments ?? [];
}

// These tests run concurrently, because each waits for the brokers' periodic cleanup. Their replicators need distinct names.

it.concurrent('a sealed segment is pruned only after it is replicated', UNTIL_CHECKED, async () => {
  const topic = await stage.topic('pruned');
  const replicator = await stage.replicate(topic, FORTH, 'pruned');
  await write(stage.a, topic, { count: 200, seed: 1 });
  await settle(stage, topic, replicator);
  await replicator.kill();
  const written = await write(stage.a, topic, { count: 300, seed: 2 });
  expectOk(await stage.a.admin.split(topic, 0));
  // Consume all messages, so that only the replicator's subscription keeps the sealed segment from being pruned.
  const here = await read(stage, stage.a, topic, 500);
  expect((await stage.java.tally(here)).count).toBe(500);
  await sleep(CHECK_MS + 5_000);
  expect(await segmentIds(stage.a, topic)).toEqual([0, 1, 2, 3]);
  await replicator.restart();
  await settle(stage, topic, replicator);
  const there = await read(stage, stage.b, topic, 500);
  const none = { missing: 0, extra: 0, orderBreaks: 0 };
  expect(await stage.java.compare(written, there)).toMatchObject({ right: 500, ...none });
  await waitFor('all sealed segments are pruned', async () => {
    const { segments, active } = expectOk(await stage.a.admin.scalableLayout(topic));
    return segments.size === active.length;
  });
  await replicator.until(
    'the program reports the pruned layout',
    (now) => isConverged(now) && isCaughtUp(now) && segmentsOf(now).every(({ segmentId }) => segmentId > 0),
  );
  await replicator.stop();
});

it.concurrent(
  'a sealed segment on the destination is pruned when it was drained and no longer has to be read back',
  UNTIL_CHECKED,
  async () => {
    const topic = await stage.topic('left');
    const replicator = await stage.replicate(topic, FORTH, 'left');
    const writing = write(stage.a, topic, { count: 1_500, seed: 4, ratePerSecond: 300 });
    await untilCopied(replicator);
    expectOk(await stage.b.admin.split(topic, 0));
    const written = await writing;
    await settle(stage, topic, replicator);
    await expectEqual(stage, topic, [written], 1_500);
    await waitFor('segment 0 is pruned', async () => !(await segmentIds(stage.b, topic)).includes(0));
    await replicator.stop();
  },
);

it.concurrent(
  'the broker merges the segments of an idle topic only if the topic is not replicated',
  UNTIL_CHECKED,
  async () => {
    const quick = { mergeWindowSeconds: 1, mergeCooldownSeconds: 1 };
    const [free, replicated] = [await stage.topic('free', 4), await stage.topic('idle', 4)];
    const replicator = await stage.replicate(replicated, {}, 'idle');
    await replicator.until(
      'the replicator leads',
      (status) => isConverged(status) && status.topics[0]?.clusters[0]?.term !== undefined,
    );
    for (const side of [stage.a, stage.b]) {
      await waitFor(
        'the leader has set the policy',
        async () => expectOk(await side.admin.autoScalePolicy(replicated)) !== undefined,
      );
      for (const topic of [free, replicated]) {
        // Extend the topic's auto-scaling policy instead of replacing it, to keep the settings that the replicator has made.
        const policy = expectOk(await side.admin.autoScalePolicy(topic));
        expectOk(await side.admin.setAutoScalePolicy(topic, { ...policy, ...quick }));
        // A broker watches the load of a topic only after it has created a controller for it. This request makes it create one.
        expectOk(await side.admin.subscriptions(topic));
      }
    }
    for (const side of [stage.a, stage.b]) {
      await waitFor(
        'the topic that is not replicated is merged',
        async () => expectOk(await side.admin.scalableLayout(free)).active.length === 1,
      );
    }
    for (const side of [stage.a, stage.b]) {
      expect(expectOk(await side.admin.scalableLayout(replicated))).toMatchObject({ epoch: 0, active: { length: 4 } });
    }
    await replicator.stop();
  },
);

it.concurrent(
  'entries that expire while the replicator is stopped are still replicated, as long as the source stores them',
  UNTIL_CHECKED,
  async () => {
    const expireAfter = (s: number) => rest(stage.a.broker, 'POST', 'namespaces/public/expiring/messageTTL', s);
    const topic = await stage.topic('expired', 1, 'public/expiring');
    const replicator = await stage.replicate(topic, FORTH, 'expired');
    const before = await write(stage.a, topic, { count: 200, seed: 1, tally: `before-${topic}` });
    await settle(stage, topic, replicator);
    await replicator.kill();
    const expired = await write(stage.a, topic, { count: 300, seed: 2, tally: `expired-${topic}` });
    await expireAfter(5);
    await waitFor('the entries have expired', async () => {
      return (await backlogsOf(stage.a, topic, 'isthmus.b')).get(0) === 0;
    });
    await expireAfter(0);
    await replicator.restart();
    const after = await write(stage.a, topic, { count: 200, seed: 3, tally: `after-${topic}` });
    await settle(stage, topic, replicator);
    const there = await read(stage, stage.b, topic, 700);
    for (const tally of [before, expired, after]) {
      expect(await stage.java.compare(tally, there)).toMatchObject({
        right: 700,
        missing: 0,
        duplicatesRight: 0,
        orderBreaks: 0,
      });
    }
    await replicator.stop();
  },
);

describe('limits with immediate effect', () => {
  afterEach(() => stage.clear());

  it('an entry that is too large to replicate blocks its segment; the status names the reason and a remedy, and both brokers stay healthy', async () => {
    const topic = await stage.topic('large', 2);
    const replicator = await stage.replicate(topic, FORTH);
    const producer = await stage.a.java.producer(`topic://${topic}`, { batching: false });
    // The entry is just below the 5 MiB limit. Replication metadata would make it too large, and the broker would neither store
    // it nor respond.
    const bytes = 5 * 1024 * 1024 - 600;
    const settings = { count: 1, seed: 1, minBytes: bytes, maxBytes: bytes };
    expect(await producer.generate(settings)).toMatchObject({ stored: 1, failed: 0 });
    const status = await replicator.until('the entry is held', (now) =>
      segmentsOf(now).some(({ held }) => held !== undefined),
    );
    const segment = segmentsOf(status).find(({ held }) => held !== undefined);
    expect(segment).toMatchObject({ held: { reason: 'tooLarge' }, needsOperator: true });
    expect(replicator.log).toMatch(/held: .*5242880|held: .*bytes/);
    // The large entry blocks only its own topic: smaller entries on another topic are replicated.
    const other = await stage.topic('beside');
    const beside = await stage.replicate(other, FORTH, 'two');
    const written = await write(stage.a, other, { count: 200, seed: 3 });
    await settle(stage, other, beside);
    await expectEqual(stage, other, [written], 200);
    for (const { broker } of [stage.a, stage.b]) {
      expect(await (await fetch(`${broker.adminUrl}/admin/v2/brokers/health`)).text()).toBe('ok');
    }
  });

  it('if brokers unload topics, the replicator does not treat their segments as sealed: no layout changes, and no message is lost', async () => {
    const topic = await stage.topic('unloaded', 2, 'public/moved');
    const replicator = await stage.replicate(topic, FORTH);
    const writing = write(stage.a, topic, { count: 3_000, seed: 5, ratePerSecond: 300 });
    for (const [i, { broker }] of [stage.b, stage.b, stage.a, stage.b].entries()) {
      await untilCopied(replicator, 20 + 100 * i);
      await rest(broker, 'PUT', 'namespaces/public/moved/unload');
    }
    const written = await writing;
    await settle(stage, topic, replicator);
    for (const side of [stage.a, stage.b]) {
      expect(expectOk(await side.admin.scalableLayout(topic))).toMatchObject({ epoch: 0, active: { length: 2 } });
    }
    await expectEqual(stage, topic, [written], 3_000);
  });

  it('a publish rate limit on the destination slows replication down until it is removed', async () => {
    const limit = (rate: number) =>
      rest(stage.b.broker, 'POST', 'namespaces/public/limited/publishRate', {
        publishThrottlingRateInMsg: rate,
        publishThrottlingRateInByte: -1,
      });
    await limit(100);
    const topic = await stage.topic('throttled', 1, 'public/limited');
    const replicator = await stage.replicate(topic, FORTH);
    const written = await write(stage.a, topic, { count: 10_000, seed: 7, keys: 20 });
    await sleep(8_000);
    expect((await backlogsOf(stage.a, topic, 'isthmus.b')).get(0)).toBeGreaterThan(0);
    await limit(-1);
    await settle(stage, topic, replicator);
    await expectEqual(stage, topic, [written], 10_000);
  });
});
