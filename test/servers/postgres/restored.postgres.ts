/** One of two PostgreSQL servers falls back to a base backup, as after a failover to a replica that lags. */
import { openPostgresStorage } from 'isthmus/adapters/postgres';
import type { BrokerTopic } from 'isthmus/adapters/storage';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { type PostgresServer, startPostgres } from '../../../scripts/postgres/server.js';
import { byKey, drain, numbered, upTo } from '../../support/storage.js';
import { storagePair } from '../../support/storage-pair.js';

const eventually = <T>(check: () => T) => vi.waitFor(check, { timeout: 90_000, interval: 100 });

let fallen: PostgresServer;
let steady: PostgresServer;
let count = 0;
beforeAll(async () => {
  [fallen, steady] = await Promise.all([startPostgres({ fsync: 'off' }), startPostgres({ fsync: 'off' })]);
});
afterAll(() => Promise.all([fallen.stop(), steady.stop()]));

const contentsOf = async (topic: BrokerTopic) => byKey(await drain(await topic.subscribe(`judge ${count++}`)));

/** Messages 0 to 49 are in the backup. 50 to 99 are replicated, but not in the backup. */
async function replicateAndBackUp(side: 'source' | 'destination') {
  const schema = `test_${count++}`;
  const open = async ({ url }: PostgresServer) => {
    const storage = await openPostgresStorage({ url, schema });
    onTestFinished(storage.close);
    return { storage, broker: { leaseMs: 3_000, pollMs: 100 } };
  };
  const sides =
    side === 'source'
      ? ([await open(fallen), await open(steady)] as const)
      : ([await open(steady), await open(fallen)] as const);
  const connect = async () => {
    const pair = await storagePair(...sides);
    onTestFinished(pair.stop);
    pair.start();
    return pair;
  };
  const pair = await connect();
  const [topic, copy] = [await pair.east.broker.createTopic('orders'), await pair.west.broker.createTopic('orders')];
  const send = async (from: number, to: number) => {
    for (let first = from; first < to; first += 10) await topic.producer('app').send(numbered(first, 10));
  };
  const replicate = async (from: number, to: number) => {
    await send(from, to);
    await eventually(async () => expect(await topic.source('west').backlog(0)).toBe(0));
  };
  await replicate(0, 50);
  const consumer = await topic.subscribe('billing');
  const restore = await fallen.backUp();
  await replicate(50, 100);
  const fallBack = async () => {
    await restore();
    await eventually(() => Promise.all([topic.loadLayout(), copy.loadLayout()]));
  };
  return { pair, connect, copy, consumer, send, fallBack };
}

it.each(['runs', 'is stopped'])(
  'a destination that goes back while isthmus %s gets its lost copies again, also without new messages',
  async (how) => {
    const { pair, connect, copy, send, fallBack } = await replicateAndBackUp('destination');
    if (how === 'is stopped') await pair.stop();
    await fallBack();
    const { east } = how === 'runs' ? pair : await connect();
    await eventually(async () => expect(await contentsOf(copy)).toEqual(byKey(upTo(100))));
    await send(100, 200);
    await eventually(async () => expect(await contentsOf(copy)).toEqual(byKey(upTo(200))));
    expect(east.eventsOf('wentBack')).toContainEqual(expect.objectContaining({ side: 'remote' }));
  },
);

it.each(['runs', 'is stopped'])(
  'after a source has gone back while isthmus %s, its new messages reach the destination and a consumer',
  async (how) => {
    const { pair, connect, copy, consumer, send, fallBack } = await replicateAndBackUp('source');
    const consumed = await drain(consumer);
    if (how === 'is stopped') await pair.stop();
    await fallBack();
    // The log grows past its old end.
    await send(100, 200);
    const { east } = how === 'runs' ? pair : await connect();
    await eventually(async () => expect(await contentsOf(copy)).toEqual(byKey(upTo(200))));
    expect(byKey([...consumed, ...(await drain(consumer))])).toEqual(byKey(upTo(200)));
    expect(east.eventsOf('wentBack')).toContainEqual(expect.objectContaining({ side: 'source' }));
  },
);
