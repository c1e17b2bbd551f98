/** Tests that moved consumers skip nothing, with Pulsar's own consumers that share segments, hang, and leave messages open. */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import type { JavaConsumer, ReadSettings } from '../../../../scripts/real-brokers/java-client.js';
import type { ReplicatorProcess } from '../../../../scripts/real-brokers/replicator.js';
import { backlogsOf, untilMirrors, waitFor, write } from '../scenario.js';
import { CHECK, expectOk, type Side, Stage } from '../stage.js';

let stage: Stage;
beforeAll(async () => {
  // With transactions, a batch that is partly acknowledged is repeated whole.
  stage = await Stage.open({ transactions: false });
});
afterAll(() => stage?.close());

const APP = 'app';
/** Longer than the interval between two checkpoints, so that the messages before and after a pause belong to different ones. */
const PAUSE_MS = 7_000;

/** Remembers the messages that the application has processed. */
class Application {
  private readonly processed = new Set<string | undefined>();
  /** How often the current cluster has delivered a message that was already processed. */
  repeats = 0;

  get distinct(): number {
    return this.processed.size;
  }

  async process(consumer: JavaConsumer, settings: ReadSettings): Promise<number> {
    const { messages } = await consumer.read(settings);
    for (const { hash } of messages) {
      if (this.processed.has(hash)) this.repeats++;
      this.processed.add(hash);
    }
    return messages.length;
  }

  /** Continues on the new cluster until `total` different messages were processed, and then takes all that still come. */
  async finish(consumer: JavaConsumer, total: number): Promise<void> {
    // isthmus does not announce the messages that the old cluster has delivered again, for example after a reconnect.
    this.repeats = 0;
    while (this.distinct < total && (await this.process(consumer, { count: total - this.distinct })) > 0);
    await this.process(consumer, { quietMs: 4_000 });
  }
}

/** Creates a topic with one segment and a subscription of the default type, which isthmus prepares for failover. */
async function followed(name: string, subscriptions = [APP]): Promise<readonly [string, ReplicatorProcess]> {
  const topic = await stage.topic(name, 1);
  const isSynced = subscriptions.length > 0;
  for (const { admin } of isSynced ? [stage.a] : stage.sides)
    expectOk(await admin.putSubscription(topic, APP, 'STREAM'));
  const replicator = await stage.replicate(topic, { defaults: { subscriptions, ...(isSynced && { active: 'a' }) } });
  if (isSynced) await untilMirrors(replicator, stage.sides.length - 1);
  return [topic, replicator];
}

/** Waits for a number of repeats that was determined after this call, and that satisfies a condition. */
async function announced(replicator: ReplicatorProcess, holds = (_: number) => true): Promise<void> {
  const sinceMs = Date.now() + 500;
  await replicator.until(
    'the status announces the repeats',
    ({ topics, atMs }) =>
      topics
        .flatMap(({ subscriptions }) => subscriptions)
        .some(
          ({ from, repeats, ageMs = 0 }) =>
            from === 'a' && repeats !== undefined && holds(repeats) && atMs - ageMs > sinceMs,
        ),
    120_000,
  );
}

/** Fails over to `b`, and returns the announced number of repeats. */
async function failOver(replicator: ReplicatorProcess, topic: string): Promise<number> {
  const { code, output } = await replicator.call('switch', topic, APP, '--lost', 'a', '--to', 'b');
  expect({ code, output }).toEqual({
    code: 0,
    output: expect.stringMatching(/up to \d+ messages? will be redelivered/),
  });
  return Number(/up to (\d+)/.exec(output)?.[1]);
}

async function backlogOn(side: Side, topic: string, subscription = APP): Promise<number> {
  return [...(await backlogsOf(side, topic, subscription)).values()].reduce((sum, entries) => sum + entries, 0);
}

function expectComplete(what: string, application: Application, total: number, limit: number): void {
  const { distinct, repeats } = application;
  console.log(`${what}: ${total - distinct} of ${total} skipped, ${repeats} repeated, ${limit} announced`);
  expect(distinct).toBe(total);
  expect(repeats).toBeLessThanOrEqual(limit);
}

it.concurrent('if one of two stream consumers on a segment hangs, a failover delivers its messages', async () => {
  const [topic, replicator] = await followed('hangs');
  const { a, b } = stage;
  const application = new Application();
  const [working, hanging] = [
    await a.java.streamConsumer(`topic://${topic}`, APP),
    await a.java.streamConsumer(`topic://${topic}`, APP),
  ];
  await announced(replicator);
  let processed = 0;
  for (let seed = 1; seed <= 4; seed++) {
    await write(a, topic, { count: 60, seed, ratePerSecond: 100 });
    processed += await application.process(working, { quietMs: PAUSE_MS });
  }
  expect(processed).toBeGreaterThan(0);
  expect(processed).toBeLessThan(240);
  await announced(replicator);
  const limit = await failOver(replicator, topic);
  await Promise.all([working.close(), hanging.close()]);
  await application.finish(await b.java.streamConsumer(`topic://${topic}`, APP), 240);
  expectComplete('hanging stream consumer', application, 240, limit);
}, 300_000);

it.concurrent('messages that a queue consumer leaves open on a STREAM subscription stay unacknowledged on the standby', async () => {
  const [topic, replicator] = await followed('open', ['misspelt', APP]);
  const { a, b } = stage;
  const application = new Application();
  const consumer = await a.java.queueConsumer(`topic://${topic}`, APP);
  await write(a, topic, { count: 50, seed: 1, ratePerSecond: 100 });
  await application.process(consumer, { count: 50 });
  await announced(replicator, (repeats) => repeats === 0);
  await write(a, topic, { count: 10, seed: 3, ratePerSecond: 100 });
  await consumer.read({ count: 10, acknowledge: false });
  for (let seed = 4; seed <= 5; seed++) {
    await sleep(PAUSE_MS);
    await write(a, topic, { count: 50, seed, ratePerSecond: 100 });
    await application.process(consumer, { count: 50 });
  }
  await announced(replicator);
  const limit = await failOver(replicator, topic);
  await consumer.close();
  await application.finish(await b.java.queueConsumer(`topic://${topic}`, APP), 160);
  expectComplete('open messages', application, 160, limit);
  expect(replicator.log).toContain('a has no subscription misspelt');
}, 300_000);

it.concurrent('the standby follows a stream consumer whose backlog is never empty, and keeps that backlog', async () => {
  const [topic, replicator] = await followed('lags');
  const { a, b } = stage;
  const application = new Application();
  await write(a, topic, { count: 20, seed: 1, ratePerSecond: 100 });
  const consumer = await a.java.streamConsumer(`topic://${topic}`, APP);
  // The consumer stays 20 messages behind the producer. Only its cumulative acknowledgements can prove a position.
  let total = 20;
  let isAnnounced = false;
  const announcing = announced(replicator, (repeats) => repeats < application.distinct).finally(() => {
    isAnnounced = true;
  });
  for (let seed = 2; !isAnnounced; seed++, total += 20) {
    await write(a, topic, { count: 20, seed, ratePerSecond: 10 });
    await application.process(consumer, { count: 20 });
  }
  await announcing;
  await announced(replicator);
  await waitFor(
    'the subscription on b advances',
    async () => (await backlogOn(b, topic, CHECK)) > (await backlogOn(b, topic)),
  );
  const limit = await failOver(replicator, topic);
  await consumer.close();
  await application.finish(await b.java.streamConsumer(`topic://${topic}`, APP), total);
  expectComplete('lagging stream consumer', application, total, limit);
}, 300_000);

it('a planned switch delivers the messages of segments that were created after the consumer had stopped', async () => {
  // On 5.0.1, these segments lack the subscription. Pulsar 5.0.2 creates it during the split.
  const stage = await Stage.open({ transactions: false, version: '5.0.1' });
  onTestFinished(() => stage.close());
  const topic = await stage.topic('uncovered', 1);
  const { a, b } = stage;
  expectOk(await b.admin.putSubscription(topic, APP));
  const replicator = await stage.replicate(topic);
  const application = new Application();
  const consumer = await a.java.queueConsumer(`topic://${topic}`, APP);
  await write(a, topic, { count: 20, seed: 1 });
  await application.process(consumer, { count: 15 });
  await consumer.close();
  expectOk(await a.admin.split(topic, 0));
  await write(a, topic, { count: 100, seed: 2 });
  expect(expectOk(await a.admin.subscriptions(topic)).get(APP)?.uncovered).toHaveLength(2);
  const { code, output } = await replicator.call('switch', topic, APP, '--from', 'a', '--to', 'b');
  expect({ code, output }).toEqual({ code: 0, output: expect.stringContaining('continue with 105 messages') });
  await application.finish(await b.java.queueConsumer(`topic://${topic}`, APP), 120);
  expectComplete('segments without the subscription', application, 120, 0);
}, 300_000);

it('a planned switch of an idle topic does not wait for markers, even after a split or during a pause', async () => {
  await stage.clear();
  const [topic, replicator] = await followed('idle', []);
  const { a, b } = stage;
  const move = async (from: string, to: string) => {
    const startMs = Date.now();
    const result = await replicator.call('switch', topic, APP, '--from', from, '--to', to);
    console.log(`switch from ${from} to ${to}: ${Date.now() - startMs} ms`);
    return result;
  };
  await Promise.all([write(a, topic, { count: 20, seed: 1 }), write(b, topic, { count: 20, seed: 2 })]);
  const success = { code: 0, output: expect.stringContaining('continue with 40 messages') };
  expect(await move('a', 'b')).toEqual(success);
  expectOk(await a.admin.split(topic, 0));
  expect(await move('b', 'a')).toEqual(success);
  // A paused replicator never passes the markers at the end of a segment.
  expect(await replicator.call('pause', topic)).toMatchObject({ code: 0 });
  expect(await move('a', 'b')).toEqual(success);
}, 300_000);
