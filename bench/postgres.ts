/** Measures a broker on PostgreSQL against plain batched inserts of the same entries. Skipped if no server is installed. */

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { createExchangeHandler, createReplicator, joinBuffers, type MessageFields, writeEntries } from 'isthmus';
import { createHttpExchangeHandler, createHttpRemoteTopic, nodeListener } from 'isthmus/adapters/http';
import { openPostgresStorage } from 'isthmus/adapters/postgres';
import { type Broker, type BrokerTopic, openBroker } from 'isthmus/adapters/storage';
import pg from 'pg';
import { findPostgres, NOT_INSTALLED, startPostgres } from '../scripts/postgres/server.js';
import { median, type Row } from './harness.js';

const MESSAGES = 20_000;
/** A producer has this many messages in flight, and a plain transaction inserts the entries of as many. */
const IN_FLIGHT = 1_000;
const ROUNDS = 5;

type Sends = readonly (readonly MessageFields[])[];

export async function postgresRows(): Promise<Row[]> {
  if (findPostgres() === undefined) {
    console.error(NOT_INSTALLED);
    return [];
  }
  const server = await startPostgres();
  const client = new pg.Client(server.url);
  const storages = await Promise.all(
    ['east', 'west'].map((schema) => openPostgresStorage({ url: server.url, schema })),
  );
  try {
    await client.connect();
    await client.query('CREATE TABLE plain (LIKE east.entries INCLUDING ALL)');
    const [east, west] = (await Promise.all(
      storages.map((storage, i) => openBroker(storage, { cluster: i === 0 ? 'east' : 'west', remotes: [] })),
    )) as [Broker, Broker];
    return [...(await rowsOf(1, east, west, client)), ...(await rowsOf(100, east, west, client))];
  } finally {
    await Promise.all([client.end(), ...storages.map((storage) => storage.close())]);
    await server.stop();
  }
}

async function rowsOf(batch: number, east: Broker, west: Broker, client: pg.Client): Promise<Row[]> {
  const message = (_: unknown, i: number) => ({ partitionKey: `key ${i}`, payload: randomBytes(1024) });
  const sends = Array.from({ length: IN_FLIGHT / batch }, () => Array.from({ length: batch }, message));
  const times = { plain: [] as number[], produce: [] as number[], replicate: [] as number[] };
  // The first round warms up.
  for (let round = 0; round <= ROUNDS; round++) {
    const name = `${batch} ${round}`;
    const [source, destination] = [
      await east.createTopic(name, { buckets: 1 }),
      await west.createTopic(name, { buckets: 1 }),
    ];
    times.plain.push(await insert(client, source, sends));
    times.produce.push(await produce(source, sends));
    times.replicate.push(await replicate(source, destination, MESSAGES / batch));
  }
  return (['produce', 'replicate'] as const).map((what) => {
    const [ns, otherNs] = [median(times[what].slice(1)), median(times.plain.slice(1))];
    const measure = `PostgreSQL, ${what}, 1 KiB message, ${batch} per entry`;
    return { measure, against: 'plain batched inserts', ns, otherNs };
  });
}

/** Returns the nanoseconds per message. */
async function timed(work: () => Promise<void>): Promise<number> {
  const begun = process.hrtime.bigint();
  await work();
  return Number(process.hrtime.bigint() - begun) / MESSAGES;
}

/** Inserts entries that are already encoded, with one statement of many rows for each transaction. */
async function insert(client: pg.Client, topic: BrokerTopic, sends: Sends): Promise<number> {
  const layout = await topic.loadLayout();
  const entries = sends
    .flatMap((messages) => writeEntries(layout, messages, { producerName: 'app', publishTimeMs: Date.now() }))
    .map(({ buffers }) => Buffer.from(joinBuffers(buffers)));
  const rows = entries.map((_, i) => `($1, $2::bigint + ${i}, $${i + 3})`);
  const statement = { name: `insert ${entries.length}`, text: `INSERT INTO plain VALUES ${rows.join()}` };
  return timed(async () => {
    for (let sent = 0; sent < MESSAGES; sent += IN_FLIGHT)
      await client.query(statement, [topic.name, sent, ...entries]);
  });
}

function produce(topic: BrokerTopic, sends: Sends): Promise<number> {
  const producer = topic.producer('app');
  return timed(async () => {
    for (let sent = 0; sent < MESSAGES; sent += IN_FLIGHT) await Promise.all(sends.map((one) => producer.send(one)));
  });
}

/** Reads a backlog from one schema, sends it over HTTP, and stores it in another schema of the same server. */
async function replicate(source: BrokerTopic, destination: BrokerTopic, entries: number): Promise<number> {
  const handler = createHttpExchangeHandler({
    cluster: 'west',
    credentials: { east: 'token' },
    handler: createExchangeHandler(() => undefined),
    copies: () => destination.copyStore(),
  });
  const server = createServer(nodeListener(handler)).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const peer = { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, token: 'token' };
  const remote = createHttpRemoteTopic({ cluster: 'west', topic: source.name, peer });
  const replicator = createReplicator(
    { source: source.source('west'), cursors: source.cursors('west'), remote },
    { codecs: {} },
  );
  const arrived = destination.source('benchmark');
  const signal = AbortSignal.timeout(120_000);
  const ns = await timed(async () => {
    replicator.start();
    // A read cannot wait for the last entry, because a position after the end means a restore.
    while ((await arrived.lastPosition(0))?.entryId !== BigInt(entries - 1)) await sleep(5, undefined, { signal });
  });
  await replicator.stop();
  server.close().closeAllConnections();
  return ns;
}
