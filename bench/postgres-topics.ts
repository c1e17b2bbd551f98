/** Measures how replication between two PostgreSQL databases grows with the number of topics, and with a backlog. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { BrokerStorage } from 'isthmus';
import { openPostgresStorage } from 'isthmus/adapters/postgres';
import type { Consumer } from 'isthmus/adapters/storage';
import pg from 'pg';
import { findPostgres, NOT_INSTALLED, startPostgres } from '../scripts/postgres/server.js';
import { isLeaseKey } from '../src/supervisor/adapters/storage/format.js';
import { storagePair } from '../test/support/storage-pair.js';
import { type Row, rowOf } from './harness.js';

const [FEW, MANY] = [100, 1_000];
const MESSAGES = 20;
const KEYS = 7;
const BACKLOG = 10_000;
/** The clusters are at rest when they have written nothing but leases for this time. */
const SETTLE_MS = 40_000;
/** Layout controllers repeat their layouts at this interval with 1,000 topics, so a shorter time would leave that out. */
const REST_MS = 100_000;
const ARRIVAL_LIMIT_MS = 600_000;

export async function postgresTopicRows(): Promise<Row[]> {
  if (findPostgres() === undefined) {
    console.error(NOT_INSTALLED);
    return [];
  }
  const server = await startPostgres();
  try {
    const admin = new pg.Client(server.url);
    await admin.connect();
    for (const name of ['east', 'west']) await admin.query(`CREATE DATABASE ${name}`);
    await admin.end();
    const [few, many] = [await manyTopics(server.url, FEW), await manyTopics(server.url, MANY)];
    const [small, large] = [await backlog(server.url, BACKLOG), await backlog(server.url, 10 * BACKLOG)];
    const counted = (measure: string, key: keyof typeof few): Row => ({
      ...rowOf(`PostgreSQL, ${MANY} topics, ${measure}`, `${FEW} topics`, many[key], few[key]),
      unit: 'count',
    });
    const topics = `PostgreSQL, ${MANY} topics`;
    return [
      rowOf(`${topics}, start and replicate`, `${FEW} topics`, many.arrivalNs, few.arrivalNs),
      counted('incomplete topics', 'incomplete'),
      counted('lost leases', 'lostLeases'),
      counted('failures', 'failures'),
      counted('requests per minute at rest', 'requests'),
      counted('storage calls per minute at rest', 'calls'),
      counted('CPU ms per minute at rest', 'cpuMs'),
      { ...counted('memory', 'memory'), unit: 'bytes' },
      rowOf(`PostgreSQL, replicate, consume and prune ${10 * BACKLOG} entries`, `${BACKLOG} entries`, large, small),
    ];
  } finally {
    await server.stop();
  }
}

/** Both clusters run in this process, so the figures are those of both together. */
async function withPair<T>(
  url: string,
  schema: string,
  work: (pair: Pair, calls: () => number, quietMs: () => number) => Promise<T>,
): Promise<T> {
  const open = (database: string) => openPostgresStorage({ url: url.replace(/postgres$/, database), schema });
  const storages = [await open('east'), await open('west')] as const;
  let calls = 0;
  let writtenAtMs = performance.now();
  const counting =
    <Call extends unknown[], Result>(method: (...call: Call) => Result) =>
    (...call: Call) => {
      calls++;
      return method(...call);
    };
  const side = (inner: BrokerStorage) => {
    const update: BrokerStorage['update'] = (keys, decide) => {
      if (!keys.every(isLeaseKey)) writtenAtMs = performance.now();
      return inner.update(keys, decide);
    };
    const storage = { ...inner, get: counting(inner.get), read: counting(inner.read), update: counting(update) };
    // With the default, the measured `prune` would delete nothing yet.
    return { storage, broker: { maxReplicaLagMs: 0 } };
  };
  const pair = await storagePair(side(storages[0]), side(storages[1]));
  try {
    return await work(
      pair,
      () => calls,
      () => performance.now() - writtenAtMs,
    );
  } finally {
    await pair.stop();
    await Promise.all(storages.map((storage) => storage.close()));
  }
}

type Pair = Awaited<ReturnType<typeof storagePair>>;

const messageOf = (i: number) => ({ partitionKey: `key ${i % KEYS}`, payload: Buffer.from(`${i}`) });

/** Returns true if the consumer gets the numbers below `count` in time, each once and in the order of its key. */
async function arrives(consumer: Consumer, count: number): Promise<boolean> {
  const expected = Array.from({ length: KEYS }, (_, key) => key);
  const signal = AbortSignal.timeout(ARRIVAL_LIMIT_MS);
  for (let received = 0; received < count;) {
    const delivery = await consumer.receive(signal).catch(() => undefined);
    if (delivery === undefined) return false;
    for (const number of delivery.messages.map(({ payload }) => Number(Buffer.from(payload)))) {
      if (number !== expected[number % KEYS]) return false;
      expected[number % KEYS] = number + KEYS;
      received++;
    }
    await delivery.acknowledge();
  }
  return true;
}

/** Each topic has one segment on the source and two on the destination, so the layouts also have to converge. */
function manyTopics(url: string, count: number) {
  return withPair(url, `topics_${count}`, async ({ east, west, start }, calls, quietMs) => {
    const consumers: Consumer[] = [];
    for (let i = 0; i < count; i++) {
      const [source, copy] = await Promise.all([
        east.broker.createTopic(`t${i}`),
        west.broker.createTopic(`t${i}`, { segments: 2 }),
      ]);
      await source.producer('app').send(Array.from({ length: MESSAGES }, (_, number) => messageOf(number)));
      consumers.push(await copy.subscribe('billing'));
    }
    const begun = performance.now();
    start();
    const results = await Promise.all(consumers.map((consumer) => arrives(consumer, MESSAGES)));
    const arrivalNs = (performance.now() - begun) * 1e6;
    console.error(`${count} topics have arrived after ${Math.round(arrivalNs / 1e9)} s`);
    while (quietMs() < SETTLE_MS && performance.now() - begun < ARRIVAL_LIMIT_MS) await sleep(1_000);
    console.error(`the last write was after ${Math.round((performance.now() - begun - quietMs()) / 1_000)} s`);
    const requests = () => east.seen.requests + west.seen.requests;
    const before = { requests: requests(), calls: calls(), cpu: process.cpuUsage() };
    await sleep(REST_MS);
    const { user, system } = process.cpuUsage(before.cpu);
    const perMinute = (amount: number) => (amount * 60_000) / REST_MS;
    const eventsOf = (type: string) => [...east.eventsOf(type), ...west.eventsOf(type)];
    for (const failure of eventsOf('failed').slice(0, 3)) console.error(failure);
    return {
      arrivalNs,
      incomplete: results.filter((isComplete) => !isComplete).length,
      lostLeases: eventsOf('leadershipLost').length,
      failures: eventsOf('failed').length,
      requests: perMinute(requests() - before.requests),
      calls: perMinute(calls() - before.calls),
      cpuMs: perMinute((user + system) / 1_000),
      memory: process.memoryUsage().rss,
    };
  });
}

/** Returns the nanoseconds in which a backlog of single messages is replicated, consumed and pruned on the destination. */
function backlog(url: string, count: number): Promise<number> {
  return withPair(url, `backlog_${count}`, async ({ east, west, start }) => {
    const [source, copy] = [await east.broker.createTopic('orders'), await west.broker.createTopic('orders')];
    const producer = source.producer('app');
    await Promise.all(Array.from({ length: count }, (_, i) => producer.send([messageOf(i)])));
    const consumer = await copy.subscribe('billing');
    const begun = performance.now();
    start();
    if (!(await arrives(consumer, count))) throw new Error(`a backlog of ${count} entries has not arrived`);
    while ((await copy.source('east').backlog(0)) > 0) await sleep(20);
    await copy.prune();
    return (performance.now() - begun) * 1e6;
  });
}
