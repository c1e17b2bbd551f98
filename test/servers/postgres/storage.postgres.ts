import { AsyncLocalStorage } from 'node:async_hooks';
import type { BrokerStorage } from 'isthmus';
import { openPostgresStorage, type PostgresStorageOptions } from 'isthmus/adapters/postgres';
import { type BrokerStorageSetup, testBrokerStorage } from 'isthmus/testing';
import pg from 'pg';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { type PostgresServer, startPostgres } from '../../../scripts/postgres/server.js';
import { brokerOn, byKey, drain, numbered, testPortsOn, upTo } from '../../support/storage.js';

const NOTHING = { puts: [], deletes: [], appends: [], trims: [] };
const put = (storage: BrokerStorage, key: string, value: string) =>
  storage.update([key], () => ({ ...NOTHING, puts: [{ key, value }] }));
const eventually = <T>(check: () => T) => vi.waitFor(check, { timeout: 60_000, interval: 20 });

let server: PostgresServer;
let schemas = 0;
const cleanUps: (() => Promise<void>)[] = [];
const closeAll = async () => void (await Promise.all(cleanUps.splice(0).map((cleanUp) => cleanUp())));

beforeAll(async () => {
  // The adapter must not depend on the defaults of the server, so these are the worst ones for it.
  const settings = {
    synchronous_commit: 'off',
    wal_writer_delay: '10s',
    default_transaction_isolation: 'serializable',
  };
  server = await startPostgres(settings);
});
afterEach(async () => {
  vi.restoreAllMocks();
  await closeAll();
});
afterAll(() => server.stop());

/** Returns a function that opens one new schema, each time as another process would. */
function newSchema() {
  const schema = `test_${++schemas}`;
  return async (options: Partial<PostgresStorageOptions> = {}) => {
    const storage = await openPostgresStorage({ url: server.url, schema, maxConnections: 4, ...options });
    cleanUps.push(storage.close);
    return storage;
  };
}

async function asAdmin(sql: string) {
  const client = new pg.Client(server.url);
  await client.connect();
  return client.query(sql).finally(() => client.end());
}

type Step = (sql: string) => Promise<void> | undefined;

/** The step of the update that is running. */
const inside = new AsyncLocalStorage<Step>();
const { query } = pg.Client.prototype;
beforeEach(() => {
  vi.spyOn(pg.Client.prototype, 'query').mockImplementation(function (this: pg.Client, ...call: unknown[]) {
    const [step, send] = [inside.getStore(), () => Reflect.apply(query, this, call)];
    // The pool passes a callback. Such a statement is a whole call of `get` or `read`, which `stepped` has reported already.
    if (step === undefined || typeof call.at(-1) === 'function') return send();
    return (async () => inside.exit(() => step(String(call[0]))))().then(send);
  });
});

/** Calls `step` before each statement that the returned storage sends. */
function stepped(inner: BrokerStorage, step: Step): BrokerStorage {
  const first = async <T>(call: () => Promise<T>) => {
    await step('SELECT');
    return call();
  };
  return {
    ...inner,
    get: (keys) => first(() => inner.get(keys)),
    read: (...call) => first(() => inner.read(...call)),
    update: (...call) => inside.run(step, () => inner.update(...call)),
  };
}

async function setup(): Promise<BrokerStorageSetup> {
  const open = newSchema();
  const [first, second] = await Promise.all([open(), open()]);
  let step: () => Promise<void> | undefined = () => undefined;
  const intercept = (next: typeof step) => {
    step = next;
  };
  return {
    storage: stepped(first, () => step()),
    reopen: () => second,
    intercept,
    patienceMs: 30_000,
    teardown: closeAll,
  };
}

describe('PostgreSQL', () => testBrokerStorage(setup, it));
describe('a broker on PostgreSQL', () => testPortsOn(setup, it));

it('what has resolved survives a crash of the server, and the storage works again afterwards', async () => {
  const open = newSchema();
  const [storage, other] = [await open(), await open()];
  const topic = await (await brokerOn(storage)).createTopic('orders', { segments: 2 });
  for (const i of upTo(10)) await topic.producer('app').send(numbered(i * 10, 10));
  await server.crashAndRestart();
  const consumer = await eventually(() => topic.subscribe('s'));
  expect(byKey(await drain(consumer))).toEqual(byKey(upTo(100)));
  const wake = vi.fn();
  other.watch(wake);
  await eventually(async () => {
    await put(storage, 'key', 'value');
    expect(wake).toHaveBeenCalledWith('key');
  });
});

it('a process that freezes in a transaction loses its locks, and its change is not stored', async () => {
  const open = newSchema();
  const other = await open();
  const frozen = stepped(await open({ timeoutMs: 6_000 }), (sql) =>
    sql === 'COMMIT' ? put(other, 'key', 'other') : undefined,
  );
  await expect(put(frozen, 'key', 'frozen')).rejects.toThrow();
  expect(await other.get(['key'])).toEqual(['other']);
});

it('a change with more bytes than one statement takes is stored whole, and a read stops at its limit on bytes', async () => {
  const storage = await newSchema()();
  const appends = upTo(5).map((index) => ({ log: 'log', index, bytes: Buffer.alloc(5_000_000, index) }));
  await storage.update(['log'], () => ({ ...NOTHING, appends }));
  const found = await storage.read('log', 3, { maxEntries: 10, maxBytes: 1e9 });
  expect(found.map(({ bytes }, i) => appends[3 + i]?.bytes.equals(bytes))).toEqual([true, true]);
  expect(await storage.read('log', 0, { maxEntries: 10, maxBytes: 6_000_000 })).toHaveLength(2);
});

it('a user who may only read and write the existing tables can open the storage', async () => {
  const open = newSchema();
  await open();
  await asAdmin(`CREATE USER app PASSWORD 'secret'; GRANT USAGE ON SCHEMA test_${schemas} TO app;
    GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA test_${schemas} TO app`);
  const storage = await open({ url: server.url.replace(/\/\/.*@/, '//app:secret@') });
  await put(storage, 'key', 'value');
  expect(await storage.get(['key'])).toEqual(['value']);
});

it.each<[string, () => Partial<PostgresStorageOptions>, RegExp]>([
  ['a wrong password', () => ({ url: server.url.replace('@', 'x@') }), /password authentication failed/],
  ['an empty URL', () => ({ url: '' }), /^url must start with postgres/],
  ['a schema with a quote', () => ({ schema: 'a"b' }), /schema is "a\\"b": must be/],
  ['no connections', () => ({ maxConnections: 0 }), /maxConnections is 0/],
])('opening the storage with %s rejects', async (_, options, message) => {
  await expect(newSchema()(options())).rejects.toThrow(message);
});
