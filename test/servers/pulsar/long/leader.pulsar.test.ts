/**
 * Tests leader election through a real broker: waiting for the leader lock, dropped and unresponsive connections, and restarts.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { type Broker, type Brokers, startBrokers } from '../../../../scripts/real-brokers/brokers.js';
import { PulsarAdmin } from '../../../../src/pulsar/adapter/admin/index.js';
import { type LeaderOptions, type Leadership, leaderships } from '../../../../src/pulsar/adapter/cluster/leader.js';
import { createPulsarClient, type PulsarClientOptions } from '../../../../src/pulsar/adapter/protocol/index.js';
import { layWire } from '../remote-stage.js';

let brokers: Brokers;
let broker: Broker;
const ends: (() => unknown)[] = [];
let made = 0;

beforeAll(async () => {
  brokers = await startBrokers(1, { quickTakeOver: true });
  broker = brokers.all[0] as Broker;
});
afterAll(() => brokers?.stop());
afterEach(async () => {
  for (const end of ends.splice(0).reverse()) await end();
});

async function freshLock(): Promise<string> {
  const admin = new PulsarAdmin({ urls: [broker.adminUrl] });
  const topic = `persistent://public/default/lock-${made++}`;
  expect(await admin.createPersistent(topic)).toMatchObject({ type: 'ok' });
  expect(await admin.putPersistentSubscription(topic, 'keep')).toMatchObject({ type: 'ok' });
  return topic;
}

interface Settings extends Partial<LeaderOptions> {
  readonly serviceUrl?: string;
  readonly client?: never;
  readonly clientOptions?: Partial<PulsarClientOptions>;
}

/** Starts a process that wants to become the leader, with its own client. */
function contender(topic: string, name: string, { serviceUrl, clientOptions, ...options }: Settings = {}) {
  const client = createPulsarClient({ serviceUrls: [serviceUrl ?? broker.serviceUrl], ...clientOptions });
  const stop = new AbortController();
  const turns: Leadership[] = [];
  const reasons: string[] = [];
  const done = (async () => {
    for await (const turn of leaderships({ ...options, client, topic, name }, stop.signal)) {
      turns.push(turn);
      void turn.ended.then((reason) => reasons.push(reason));
    }
  })();
  const end = async () => {
    stop.abort();
    await done;
    await client.close();
  };
  ends.push(end);
  return { turns, reasons, end, terms: () => turns.map(({ term }) => term) };
}

async function until(condition: () => boolean, limitMs = 90_000): Promise<void> {
  for (const deadline = Date.now() + limitMs; !condition(); await sleep(5)) {
    expect(Date.now(), 'the condition did not hold in time').toBeLessThan(deadline);
  }
}

it('if the leader stops, another process becomes the leader and gets a higher term', async () => {
  const topic = await freshLock();
  const a = contender(topic, 'a');
  await until(() => a.turns.length === 1);
  const b = contender(topic, 'b');
  await sleep(500);
  expect(b.turns).toEqual([]);
  await a.end();
  await until(() => b.turns.length === 1);
  const c = contender(topic, 'c');
  await sleep(200);
  await b.end();
  await until(() => c.turns.length === 1);
  expect([a.terms(), b.terms(), c.terms()]).toEqual([[0], [1], [2]]);
});

it('after a dropped connection, a leader keeps its term if no process waits for the leader lock, and loses the lock otherwise', async () => {
  const topic = await freshLock();
  const wire = await layWire(broker.serviceUrl);
  ends.push(() => wire.close());
  const a = contender(topic, 'a', { serviceUrl: wire.serviceUrl });
  await until(() => a.turns.length === 1);
  wire.cut();
  await sleep(2_000);
  await until(() => a.turns[0]?.holds() === true);
  expect([a.terms(), a.reasons]).toEqual([[0], []]);
  const b = contender(topic, 'b');
  await sleep(1_000);
  wire.cut();
  await until(() => b.turns.length === 1 && a.reasons.length === 1);
  expect([a.reasons[0], b.terms()]).toEqual([expect.stringMatching(/error 25/), [1]]);
  await sleep(2_000);
  await b.end();
  await until(() => a.turns.length === 2);
  expect(a.terms()).toEqual([0, 2]);
});

it('a leader whose connection stops responding resigns before the broker releases the lock', async () => {
  const topic = await freshLock();
  const a = contender(topic, 'a', { silenceMs: 4_000, clientOptions: { keepAliveMs: 1_000 } });
  await until(() => a.turns.length === 1);
  await sleep(6_000);
  expect(a.reasons).toEqual([]);
  broker.pause();
  await until(() => a.reasons.length === 1);
  expect(a.turns[0]?.holds()).toBe(false);
  broker.resume();
  await until(() => a.turns.length === 2);
  expect(a.terms()).toEqual([0, 1]);
});

it('after the broker was killed and restarted, there is a leader again, and a new leadership has a higher term', async () => {
  const topic = await freshLock();
  const a = contender(topic, 'a');
  await until(() => a.turns.length === 1);
  await broker.kill();
  await broker.restart();
  // Either the process has stayed the leader, or its new leadership has a higher term.
  await until(() => a.turns.at(-1)?.holds() === true);
  const b = contender(topic, 'b');
  await sleep(1_000);
  await a.end();
  await until(() => b.turns.length === 1);
  expect(b.terms()[0]).toBeGreaterThan(a.terms().at(-1) as number);
  expect(a.terms()).toEqual([...a.terms()].sort((x, y) => x - y));
}, 400_000);
