/** Tests `isthmus switch` with Pulsar's own consumers, while all clusters are written to and change their segments. */
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { type Broker, startBrokers } from '../../../../scripts/real-brokers/brokers.js';
import type { JavaConsumer, ReadSettings } from '../../../../scripts/real-brokers/java-client.js';
import { isConverged, type ReplicatorProcess } from '../../../../scripts/real-brokers/replicator.js';
import type { StatusDocument } from '../../../../src/pulsar/cli/status/index.js';
import { untilMirrors, waitFor, write } from '../scenario.js';
import { CHECK, expectOk, type Side, Stage } from '../stage.js';

let stage: Stage;
let third: Broker;
beforeAll(async () => {
  // The shared brokers have transactions. There, a partly acknowledged batch comes again as a whole.
  const clusters = await startBrokers(3, { quickTakeOver: true });
  third = clusters.all[2] as Broker;
  stage = await Stage.open(clusters);
});
afterEach(() => stage.clear());
afterAll(() => stage?.close());

/** How many times the test moves the consumers to the next cluster. Override it with the variable `ISTHMUS_SWITCHES`. */
const SWITCHES = Number(process.env.ISTHMUS_SWITCHES ?? 6);
/** Number of messages that each consumer reads before it switches to the other cluster. */
const READ = 77;
const SUBSCRIPTIONS = ['stream', 'queue'];

/** Creates a STREAM and a QUEUE subscription on `a`, and starts isthmus, which creates their mirrors on the other clusters. */
async function replicate(on: Stage, topic: string): Promise<ReplicatorProcess> {
  expectOk(await on.a.admin.putSubscription(topic, 'stream', 'STREAM'));
  expectOk(await on.a.admin.putSubscription(topic, 'queue', 'QUEUE'));
  const replicator = await on.replicate(topic, { defaults: { subscriptions: SUBSCRIPTIONS, active: 'a' } });
  await untilMirrors(replicator, SUBSCRIPTIONS.length * (on.sides.length - 1));
  return replicator;
}

/** Connects a consumer to each of the subscriptions. */
function consumersOn({ java }: Side, topic: string): Promise<readonly JavaConsumer[]> {
  return Promise.all([
    java.streamConsumer(`topic://${topic}`, 'stream'),
    java.queueConsumer(`topic://${topic}`, 'queue'),
  ]);
}

/** Splits the first active segment. Repeats that if the layout controller has replaced the segment in the meantime. */
async function splitFirst({ admin }: Side, topic: string): Promise<void> {
  await waitFor('a segment is split', async () => {
    const [first] = expectOk(await admin.scalableLayout(topic)).active;
    return (await admin.split(topic, first?.segmentId ?? -1)).type === 'ok';
  });
}

async function readAll(consumers: readonly JavaConsumer[], tally: string, settings: ReadSettings): Promise<void> {
  const reads = consumers.map((one, i) => one.read({ ...settings, tally: `${tally}-${SUBSCRIPTIONS[i]}` }));
  await Promise.all(reads);
}

/**
 * Returns the hashes of the messages that a cluster's own producers have stored, without replicated copies. There can be more
 * than `count`, because Pulsar's producer sometimes stores a message twice during a layout change.
 */
async function originalsOn(
  { java }: Side,
  topic: string,
  count: number,
  total: number,
): Promise<readonly (string | undefined)[]> {
  const consumer = await java.streamConsumer(`topic://${topic}`, CHECK);
  const reads = [await consumer.read({ count: total }), await consumer.read()];
  const originals = reads.flatMap(({ messages }) => messages).filter((one) => one.replicatedFrom === undefined);
  const hashes = originals.map(({ hash }) => hash);
  expect(new Set(hashes).size).toBe(count);
  return hashes;
}

it(
  `consumers that move ${SWITCHES} times round three clusters with different layouts get every message once`,
  async () => {
    const topic = await stage.topic('switched', [1, 2, 4]);
    const { sides } = stage;
    // The replicator prepares the subscriptions for failover in the background. That must not disturb a planned switch.
    const replicator = await replicate(stage, topic);
    let isMoving = true;
    const writing = sides.map(async (side) => {
      const load = { count: 150, ratePerSecond: 15, batchDelayMs: 1_000, keys: 6 };
      let seed = 0;
      while (isMoving) await write(side, topic, { ...load, seed: ++seed });
      return seed * load.count;
    });

    const received = SUBSCRIPTIONS.map(() => [] as (string | undefined)[]);
    const receive = async (consumers: readonly JavaConsumer[], settings: ReadSettings) => {
      const reads = await Promise.all(consumers.map((consumer) => consumer.read(settings)));
      for (const [i, { messages }] of reads.entries()) received[i]?.push(...messages.map(({ hash }) => hash));
    };
    const sideAt = (i: number) => sides[i % sides.length] as Side;
    for (let i = 0; i < SWITCHES; i++) {
      const [from, to] = [sideAt(i), sideAt(i + 1)];
      const consumers = await consumersOn(from, topic);
      // Stop in the middle of a batch, so that it is acknowledged only partly.
      await receive(consumers, { count: READ });
      await Promise.all(consumers.map((consumer) => consumer.close()));
      if (i % 2 === 0) await splitFirst(to, topic);
      const names = ['--from', from.broker.name, '--to', to.broker.name];
      if (i === 1) {
        const tried = await replicator.call('switch', topic, 'queue', ...names, '--dry-run');
        expect(tried).toMatchObject({ code: 0, output: expect.stringMatching(/would continue with \d+ messages/) });
      }
      const switched = await Promise.all(SUBSCRIPTIONS.map((name) => replicator.call('switch', topic, name, ...names)));
      const success = { code: 0, output: expect.stringMatching(/continue with \d+ messages$/m) };
      expect(switched, JSON.stringify(switched)).toEqual([success, success]);
    }
    isMoving = false;
    const counts = await Promise.all(writing);
    const total = counts.reduce((sum, count) => sum + count, 0);
    const consumers = await consumersOn(sideAt(SWITCHES), topic);
    const originals = (
      await Promise.all(sides.map((side, i) => originalsOn(side, topic, counts[i] ?? 0, total)))
    ).flat();
    await receive(consumers, { count: originals.length - READ * SWITCHES });
    await receive(consumers, { quietMs: 5_000 });
    console.log(
      `${originals.length} messages stored, ${total} sent, received: ${received.map(({ length }) => length)}`,
    );
    for (const hashes of received) expect(hashes.toSorted()).toEqual(originals.toSorted());
  },
  240_000 + SWITCHES * 30_000,
);

it('the acknowledgements of a planned switch survive a crash of the destination directly afterwards', async () => {
  const topic = await stage.topic('durable', 1);
  const [a, , c] = stage.sides as [Side, Side, Side];
  for (const { admin } of [a, c]) expectOk(await admin.putSubscription(topic, 'queue', 'QUEUE'));
  const replicator = await stage.replicate(topic, { defaults: { directions: 'a -> c' } });
  await write(a, topic, { count: 100, seed: 1, ratePerSecond: 100 });
  const consumer = await a.java.queueConsumer(`topic://${topic}`, 'queue');
  // An open message in the middle makes the switch send a cumulative acknowledgement and individual ones.
  for (const acknowledge of [true, false, true]) await consumer.read({ count: 30, acknowledge });
  await consumer.close();
  const move = () => replicator.call('switch', topic, 'queue', '--from', 'a', '--to', 'c');
  expect(await move()).toEqual({ code: 0, output: expect.stringContaining('continue with 40 messages') });
  await third.kill();
  await third.restart();
  expect(await move()).toEqual({
    code: 0,
    output: expect.stringMatching(/^0 entries and parts of 0 batches .* with 40 messages/ms),
  });
});

it('if a cluster is killed under load, its consumers fail over without loss, and with no more redeliveries than the status predicted', async () => {
  const brokers = await startBrokers(2, { quickTakeOver: true });
  const doomed = await Stage.open(brokers);
  try {
    const topic = await doomed.topic('lost', [1, 2]);
    const { a, b } = doomed;
    const replicator = await replicate(doomed, topic);
    // A Java consumer can stall if its segment is replaced while it subscribes.
    await replicator.until('the layouts are equal', isConverged);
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
