/** Tests `isthmus switch` with Pulsar's own consumers, while both clusters are written to and change their segments. */
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { type Broker, startBrokers } from '../../scripts/pulsar/brokers.js';
import type { JavaConsumer, ReadSettings } from '../../scripts/pulsar/java-client.js';
import type { ReplicatorProcess } from '../../scripts/pulsar/replicator.js';
import type { StatusDocument } from '../../src/cli/status/index.js';
import { waitFor, write } from './scenario.js';
import { CHECK, expectOk, type Side, Stage } from './stage.js';

let stage: Stage;
beforeAll(async () => {
  stage = await Stage.open();
});
afterEach(() => stage.clear());
afterAll(() => stage?.close());

/** How many times the test moves the consumers to the other cluster. Override it with the variable `ISTHMUS_SWITCHES`. */
const SWITCHES = Number(process.env.ISTHMUS_SWITCHES ?? 6);
/** Number of messages that each consumer reads before it switches to the other cluster. */
const READ = 77;
const SUBSCRIPTIONS = ['stream', 'queue'];

/** Creates a STREAM and a QUEUE subscription on both clusters, and starts isthmus configured to keep them ready for failover. */
async function replicate(on: Stage, topic: string): Promise<ReplicatorProcess> {
  for (const { admin } of [on.a, on.b]) {
    expectOk(await admin.putSubscription(topic, 'stream', 'STREAM'));
    expectOk(await admin.putSubscription(topic, 'queue', 'QUEUE'));
  }
  return on.replicate(topic, { defaults: { subscriptions: SUBSCRIPTIONS } });
}

/** Connects a consumer to each of the subscriptions. */
function consumersOn({ java }: Side, topic: string): Promise<readonly JavaConsumer[]> {
  return Promise.all([
    java.streamConsumer(`topic://${topic}`, 'stream'),
    java.queueConsumer(`topic://${topic}`, 'queue'),
  ]);
}

async function readAll(consumers: readonly JavaConsumer[], tally: string, settings: ReadSettings): Promise<void> {
  const reads = consumers.map((one, i) => one.read({ ...settings, tally: `${tally}-${SUBSCRIPTIONS[i]}` }));
  await Promise.all(reads);
}

/**
 * Returns the hashes of the messages that a cluster's own producers have stored, without replicated copies. There can be more
 * than `count`, because Pulsar's producer sometimes stores a message twice during a layout change.
 */
async function originalsOn({ java }: Side, topic: string, count: number): Promise<readonly (string | undefined)[]> {
  const consumer = await java.streamConsumer(`topic://${topic}`, CHECK);
  const reads = [await consumer.read({ count: 2 * count }), await consumer.read()];
  const originals = reads.flatMap(({ messages }) => messages).filter((one) => one.replicatedFrom === undefined);
  const hashes = originals.map(({ hash }) => hash);
  expect(new Set(hashes).size).toBe(count);
  return hashes;
}

it(
  `consumers that move between clusters ${SWITCHES} times get every message once`,
  async () => {
    const topic = await stage.topic('switched', [1, 2]);
    const { a, b } = stage;
    // The replicator syncs subscriptions for failover in the background. That must not disturb a planned switchover of consumers.
    const replicator = await replicate(stage, topic);
    for (const [side, other] of [
      [a, b],
      [b, a],
    ] as const) {
      const name = `isthmus.${other.broker.name}`;
      await waitFor('replication starts', async () => expectOk(await side.admin.subscriptions(topic)).has(name));
    }
    const activeSegment = async ({ admin }: Side) =>
      expectOk(await admin.scalableLayout(topic)).active[0]?.segmentId ?? -1;
    const load = { count: 330 * SWITCHES, ratePerSecond: 100, batchDelayMs: 100 };
    const writing = Promise.all([write(a, topic, { ...load, seed: 1 }), write(b, topic, { ...load, seed: 2 })]);

    const received = SUBSCRIPTIONS.map(() => [] as (string | undefined)[]);
    const receive = async (consumers: readonly JavaConsumer[], settings: ReadSettings) => {
      const reads = await Promise.all(consumers.map((consumer) => consumer.read(settings)));
      for (const [i, { messages }] of reads.entries()) received[i]?.push(...messages.map(({ hash }) => hash));
    };
    let [from, to] = [a, b];
    for (let i = 0; i < SWITCHES; i++) {
      const consumers = await consumersOn(from, topic);
      // Stop in the middle of a batch, so that it is acknowledged only partly.
      await receive(consumers, { count: READ });
      await Promise.all(consumers.map((consumer) => consumer.close()));
      const [one, other] = i % 8 === 3 || i % 8 === 4 ? [a, b] : [b, a];
      if (i % 4 === 3) expectOk(await one.admin.split(topic, await activeSegment(one)));
      if (i % 4 === 0 && i > 0) expectOk(await other.admin.rebucket(topic, await activeSegment(other), 4 << (i / 4)));
      const names = ['--from', from.broker.name, '--to', to.broker.name];
      if (i === 0) {
        const tried = await replicator.call('switch', topic, 'queue', ...names, '--dry-run');
        expect(tried).toMatchObject({ code: 0, output: expect.stringMatching(/would continue with \d+ messages/) });
      }
      const switched = await Promise.all(SUBSCRIPTIONS.map((name) => replicator.call('switch', topic, name, ...names)));
      const success = { code: 0, output: expect.stringMatching(/continue with \d+ messages/) };
      expect(switched).toEqual([success, success]);
      [from, to] = [to, from];
    }
    await writing;
    const consumers = await consumersOn(from, topic);
    const originals = (await Promise.all([a, b].map((side) => originalsOn(side, topic, load.count)))).flat();
    await receive(consumers, { count: originals.length - READ * SWITCHES });
    await receive(consumers, { quietMs: 5_000 });
    for (const hashes of received) expect(hashes.toSorted()).toEqual(originals.toSorted());
  },
  60_000 + SWITCHES * 30_000,
);

it('if a cluster is killed under load, its consumers fail over without loss, and with no more redeliveries than the status predicted', async () => {
  const brokers = await startBrokers(2, { quickTakeOver: true });
  const doomed = await Stage.open(brokers);
  try {
    const topic = await doomed.topic('lost', [1, 2]);
    const { a, b } = doomed;
    const replicator = await replicate(doomed, topic);
    const ratePerSecond = 50;
    void write(a, topic, { count: 100_000, ratePerSecond, seed: 1 }).catch(() => undefined);
    let isKilled = false;
    const writing = (async () => {
      for (let seed = 2; !isKilled; seed++) await write(b, topic, { count: 500, ratePerSecond, seed });
    })();

    const consumers = await consumersOn(a, topic);
    const consume = (count: number) => readAll(consumers, 'lost', { count });
    const announced = ({ topics, atMs }: StatusDocument, sinceMs: number) => {
      const lines = topics.flatMap(({ subscriptions }) => subscriptions).filter(({ from }) => from === 'a');
      const known = lines.filter(({ repeats, ageMs = 0 }) => repeats !== undefined && atMs - ageMs > sinceMs);
      return known.length === SUBSCRIPTIONS.length
        ? new Map(known.map((line) => [line.subscription, line]))
        : undefined;
    };
    const isAnnounced = async (one: StatusDocument) => {
      await consume(50);
      return announced(one, 0) !== undefined;
    };
    await replicator.until('the status predicts the redeliveries', isAnnounced, 120_000);
    const consumedMs = Date.now() + 1_000;
    const status = await replicator.until('the numbers are new', (one) => announced(one, consumedMs) !== undefined);
    const LATER = 100;
    await consume(LATER);
    await (brokers.all[0] as Broker).kill();
    isKilled = true;

    for (const name of SUBSCRIPTIONS) {
      const switched = await replicator.call('switch', topic, name, '--lost', 'a', '--to', 'b');
      expect(switched).toMatchObject({ code: 0, output: expect.stringMatching(/continues on b/) });
    }
    await writing;
    const check = await b.java.streamConsumer(`topic://${topic}`, CHECK);
    const left = await consumersOn(b, topic);
    await Promise.all([
      check.read({ quietMs: 10_000, tally: 'lost-check' }),
      readAll(left, 'lost', { quietMs: 10_000 }),
    ]);
    const all = await doomed.java.tally('lost-check');
    for (const name of SUBSCRIPTIONS) {
      const tally = `lost-${name}`;
      expect(await doomed.java.compare('lost-check', tally)).toMatchObject({ missing: 0 });
      const { count, distinct } = await doomed.java.tally(tally);
      const repeats = count - distinct - (all.count - all.distinct);
      const { repeats: limit = 0 } = announced(status, 0)?.get(name) ?? {};
      expect(repeats).toBeLessThanOrEqual(limit + LATER);
    }
  } finally {
    await doomed.close();
  }
}, 300_000);
