/** Two brokers of the tutorial on real Redis servers, over HTTP. A replica that lags is promoted while both take writes. */
import { once } from 'node:events';
import { type AddressInfo, connect as connectSocket, createServer, type Socket } from 'node:net';
import { setTimeout as wait } from 'node:timers/promises';
import murmurhash from 'murmurhash';
import { expect, it, onTestFinished } from 'vitest';
import { type Call, startServer } from '../../../../examples/redis/server.js';
import { type Broker, startBroker } from '../../../../examples/tutorial/broker.js';
import { connect, serverFor } from '../../../../examples/tutorial/http.js';
import { openTopic } from '../../../../examples/tutorial/layout.js';
import { redisStore } from '../../../../examples/tutorial/redis-store.js';
import { until } from '../../../../examples/tutorial/steps/helpers.js';
import { freePort } from '../../../support/free-port.js';

const KEYS = Array.from({ length: 12 }, (_, i) => `key-${i}`);

/** A primary and its replica. `call` reaches the primary until the failover. */
async function startPair() {
  const [primary, replica] = [await startServer(), await startServer()];
  const sockets: Socket[] = [];
  const link = createServer((ofReplica) => {
    const ofPrimary = connectSocket(primary.port, '127.0.0.1');
    for (const socket of [ofReplica, ofPrimary]) sockets.push(socket.on('error', () => undefined));
    ofReplica.pipe(ofPrimary).pipe(ofReplica);
  });
  await once(link.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(async () => {
    link.close();
    await Promise.all([primary.kill(), replica.kill()]);
  });
  await replica.call(['REPLICAOF', '127.0.0.1', (link.address() as AddressInfo).port]);
  await until(async () => (await replica.call<string>(['INFO', 'replication'])).includes('master_link_status:up'));

  let current = primary;
  const call: Call = (command) => current.call(command);
  return {
    call,
    /** From now on, the replica lags. */
    async cutLink(): Promise<void> {
      await primary.call(['WAIT', 1, 0]);
      link.close();
      for (const socket of sockets) socket.destroy();
    },
    async failOver(): Promise<void> {
      await primary.kill();
      await replica.call(['REPLICAOF', 'NO', 'ONE']);
      current = replica;
    },
  };
}

/** The values of each key and origin, in the order of a consumer. It reads Redis without the code of the broker. */
async function storedOn(call: Call): Promise<Map<string, number[]>> {
  const row = async (key: string) => JSON.parse(await call<string>(['HGET', 'orders', key]));
  const streams = new Map<string, number[]>();
  const { segments } = await row('layout');
  for (const [segmentId, { hashRange }] of Object.entries<{ hashRange: { start: number; end: number } }>(segments)) {
    const { length } = await row(`segment/${segmentId}/state`);
    for (let index = 0; index < length; index++) {
      const { origin, payload } = await row(`segment/${segmentId}/batch/${index}`);
      for (const { key, value } of JSON.parse(payload)) {
        const hash = murmurhash.v3(key, 0) >>> 16;
        expect(hashRange.start <= hash && hash <= hashRange.end, `${key} in segment ${segmentId}`).toBe(true);
        streams.set(`${origin} ${key}`, [...(streams.get(`${origin} ${key}`) ?? []), Number(value)]);
      }
    }
  }
  return streams;
}

it('each surviving message is stored once and in order, after a failover of each Redis', {
  timeout: 240_000,
}, async () => {
  const stop = new AbortController();
  const ports = { east: await freePort(), west: await freePort() };
  let count = 0;

  async function startCluster(name: 'east' | 'west', peer: 'east' | 'west') {
    const redis = await startPair();
    const codes = new Set<unknown>();
    const host = { wait, signal: stop.signal, onError: (error: unknown) => codes.add(Object(error).code) };
    const topic = await openTopic(name, redisStore(redis.call, 'orders'));
    const broker = await startBroker(host, topic, new Map([[peer, connect(peer, `http://127.0.0.1:${ports[peer]}`)]]));
    const server = serverFor(name, broker).listen(ports[name], '127.0.0.1');
    onTestFinished(() => {
      stop.abort();
      server.close().closeAllConnections();
    });
    return { name, redis, broker, codes };
  }

  const east = await startCluster('east', 'west');
  const west = await startCluster('west', 'east');
  const copiesFrom = async (broker: Broker) => {
    const [status] = (await broker.status()).destinations;
    return (status?.verbatim.copies ?? 0) + (status?.rebatched.copies ?? 0);
  };
  async function moreCopiesInBothDirections(): Promise<void> {
    for (const { broker } of [east, west]) {
      const goal = (await copiesFrom(broker)) + 20;
      await until(async () => (await copiesFrom(broker)) >= goal);
    }
  }

  let isProducing = true;
  const producers = [east, west].map(async ({ broker }) => {
    for (; isProducing; await wait(20)) {
      const value = `${count++}`;
      await broker
        .produce(KEYS.filter((_, i) => i % 3 === count % 3).map((key) => ({ key, value })))
        .catch(() => undefined);
    }
  });

  try {
    for (const { redis, broker } of [west, east]) {
      await moreCopiesInBothDirections();
      await redis.cutLink();
      await moreCopiesInBothDirections();
      // The replica also misses a split.
      const { activeIds } = await broker.status();
      await broker.operate({ type: 'split', segmentId: activeIds[0] ?? 0 });
      await until(async () => (await broker.status()).activeIds.length > activeIds.length);
      await moreCopiesInBothDirections();
      await redis.failOver();
    }
    await moreCopiesInBothDirections();
  } finally {
    isProducing = false;
    await Promise.all(producers);
  }

  async function missing(): Promise<string[]> {
    const [onEast, onWest] = [await storedOn(east.redis.call), await storedOn(west.redis.call)];
    return [...onEast.keys()].flatMap((stream) => {
      const [sent = [], got = []] = (stream.startsWith('east') ? [onEast, onWest] : [onWest, onEast]).map((on) =>
        on.get(stream),
      );
      expect(got, `the copies of ${stream} rise`).toEqual([...new Set(got)].sort((a, b) => a - b));
      return sent.filter((value) => !got.includes(value)).map((value) => `${stream} ${value}`);
    });
  }
  // A segment without traffic is healed at the next idle check.
  await until(async () => (await missing()).length === 0).catch(() => undefined);
  expect(await missing()).toEqual([]);
  expect((await storedOn(west.redis.call)).size).toBe(2 * KEYS.length);
  for (const { codes } of [east, west])
    expect([...codes]).toEqual(expect.arrayContaining(['restored', 'sourceRestored']));
});
