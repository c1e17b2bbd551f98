/** Two processes of each broker on real Redis servers, over HTTP. A replica that lags is promoted while both take writes. */
import { once } from 'node:events';
import type { Server } from 'node:http';
import { type AddressInfo, connect as connectSocket, createServer, type Socket } from 'node:net';
import { setTimeout as wait } from 'node:timers/promises';
import murmurhash from 'murmurhash';
import { expect, it, onTestFinished } from 'vitest';
import { type Call, startServer } from '../../../../examples/forwarding/redis/server.js';
import { startBroker } from '../../../../examples/replication/5-tutorial/broker.js';
import { openCluster } from '../../../../examples/replication/5-tutorial/cluster.js';
import { connect, serverFor } from '../../../../examples/replication/5-tutorial/http.js';
import { redisStore } from '../../../../examples/replication/5-tutorial/redis-store.js';
import { until } from '../../../../examples/replication/5-tutorial/steps/helpers.js';
import type { Store } from '../../../../examples/replication/5-tutorial/store.js';
import { freePort } from '../../../../scripts/free-ports.js';
import * as oneTopic from '../../../testing/brokers/one-topic/broker.js';
import type { Host } from '../../../testing/brokers/one-topic/host.js';
import * as oneTopicHttp from '../../../testing/brokers/one-topic/http.js';
import { openTopic } from '../../../testing/brokers/one-topic/layout.js';
import { type Driver, onOrders, rowsOfOrders } from './drivers.js';
import { batchesIn } from './stores.js';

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
  const fields = await call<string[]>(['HGETALL', 'rows']);
  const rows = rowsOfOrders(fields.flatMap((field, i) => (i % 2 === 0 ? [[field, fields[i + 1] ?? ''] as const] : [])));
  const row = (key: string) => JSON.parse(rows.get(key) ?? '');
  const streams = new Map<string, number[]>();
  const { segments } = row('layout');
  for (const [segmentId, { hashRange }] of Object.entries<{ hashRange: { start: number; end: number } }>(segments)) {
    const { length } = row(`segment/${segmentId}/state`);
    const batches = [...batchesIn(rows, Number(segmentId))];
    expect(batches.map(([index]) => index)).toEqual(Array.from({ length }, (_, index) => index));
    for (const [, { origin, payload }] of batches) {
      for (const { key, value } of JSON.parse(payload)) {
        const hash = murmurhash.v3(key, 0) >>> 16;
        expect(hashRange.start <= hash && hash <= hashRange.end, `${key} in segment ${segmentId}`).toBe(true);
        streams.set(`${origin} ${key}`, [...(streams.get(`${origin} ${key}`) ?? []), Number(value)]);
      }
    }
  }
  return streams;
}

type Start = (
  host: Host,
  name: string,
  store: Store,
  peer: string,
  address: string,
) => Promise<{ broker: Driver; server: Server }>;

const startTutorial: Start = async (host, name, store, peer, address) => {
  const broker = startBroker(host, await openCluster(name, store), {
    [peer]: { send: connect(peer, address).receive },
  });
  await broker.createTopic('orders');
  return { broker: onOrders(broker), server: serverFor(name, broker) };
};

const startOneTopic: Start = async (host, name, store, peer, address) => {
  const peers = new Map([[peer, oneTopicHttp.connect(peer, address)]]);
  const broker = await oneTopic.startBroker(host, await openTopic(name, store), peers);
  return { broker, server: oneTopicHttp.serverFor(name, broker) };
};

it.each([
  ["the tutorial's broker", startTutorial],
  ['the broker for one topic', startOneTopic],
])(
  '%s stores each surviving message once and in order, after a failover of each Redis',
  {
    timeout: 240_000,
  },
  async (_, start) => {
    const stop = new AbortController();
    const ports = { east: await freePort(), west: await freePort() };
    let count = 0;

    async function startCluster(name: 'east' | 'west', peer: 'east' | 'west') {
      const redis = await startPair();
      const codes = new Set<unknown>();
      const host = { wait, signal: stop.signal, onError: (error: unknown) => codes.add(Object(error).code) };
      const { broker, server } = await start(
        host,
        name,
        redisStore(redis.call, 'rows'),
        peer,
        `http://127.0.0.1:${ports[peer]}`,
      );
      server.listen(ports[name], '127.0.0.1');
      onTestFinished(() => {
        stop.abort();
        server.close().closeAllConnections();
      });
      return { name, redis, broker, codes };
    }

    const east = await startCluster('east', 'west');
    const west = await startCluster('west', 'east');
    const copiesFrom = async (broker: Driver) => {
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
    // A segment without traffic is healed at the next idle check. Each look reads all rows, and stops both brokers meanwhile.
    await expect.poll(missing, { interval: 1_000, timeout: 60_000 }).toEqual([]);
    expect((await storedOn(west.redis.call)).size).toBe(2 * KEYS.length);
    for (const { codes } of [east, west])
      expect([...codes]).toEqual(expect.arrayContaining(['restored', 'sourceRestored']));
  },
);
