/** The storage with the host's own pool, and with a password that changes. */
import type { BrokerStorage } from 'isthmus';
import { openPostgresStorage } from 'isthmus/adapters/postgres';
import pg from 'pg';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { type PostgresServer, startPostgres } from '../../../scripts/postgres/server.js';
import { brokerOn, byKey, drain, numbered, upTo } from '../../support/storage.js';
import { until } from '../../support/until.js';

type Options = Parameters<typeof openPostgresStorage>[0];

let server: PostgresServer;
beforeAll(async () => {
  server = await startPostgres({ fsync: 'off' });
});
afterAll(() => server.stop());

function newPool(config: pg.PoolConfig = {}) {
  const pool = new pg.Pool({ connectionString: server.url, ...config }).on('error', () => undefined);
  onTestFinished(() => pool.end());
  return pool;
}

async function open(options: Options) {
  const storage = await openPostgresStorage(options);
  onTestFinished(storage.close);
  return storage;
}

const put = (storage: BrokerStorage, key: string) =>
  storage.update([key], () => ({ puts: [{ key, value: 'stored' }], deletes: [], appends: [], trims: [] }));

it("a broker runs on the host's pool of one connection with its own type parsers, and leaves that pool open and unchanged", async () => {
  const pool = newPool({ max: 1, types: { getTypeParser: () => (text: string) => `<${text}>` } });
  const settings = async () => (await pool.query('SELECT pg_backend_pid(), name, setting FROM pg_settings')).rows;
  const before = await settings();
  const storage = await open({ pool, schema: 'shared' });
  const topic = await (await brokerOn(storage)).createTopic('orders', { segments: 2 });
  await topic.producer('app').send(numbered(0, 20));
  expect(byKey(await drain(await topic.subscribe('s')))).toEqual(byKey(upTo(20)));
  await storage.close();
  expect(await settings()).toEqual(before);
});

it.each<[string, (user: string, port: number, password: () => Promise<string>) => Options]>([
  ['url', (user, port, password) => ({ url: `postgres://${user}@127.0.0.1:${port}/postgres`, password })],
  [
    'pool',
    (user, port, password) => ({
      pool: newPool({ connectionString: undefined, host: '127.0.0.1', port, user, database: 'postgres', password }),
    }),
  ],
])(
  'with a %s and a password function, writes and notifications go on after the password has changed',
  async (user, optionsOf) => {
    const admin = newPool();
    let password = 'first';
    await admin.query(`CREATE ROLE ${user} SUPERUSER LOGIN PASSWORD '${password}'`);
    const storage = await open(optionsOf(user, Number(new URL(server.url).port), async () => password));
    password = 'second';
    await admin.query(`ALTER ROLE ${user} PASSWORD '${password}'`);
    await admin.query(`SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE usename = '${user}'`);

    const woken: string[] = [];
    storage.watch((key) => woken.push(key));
    const other = await open({ url: server.url });
    await until(() => put(other, 'other').then(() => woken.includes('other')));
    await put(storage, user);
    expect(await other.get([user])).toEqual(['stored']);
  },
);

it('while the host uses its whole pool, a call fails after `timeoutMs`, and keeps no connection', async () => {
  const pool = newPool({ max: 1 });
  await open({ pool });
  const storage = await open({ pool, timeoutMs: 1_000 });
  const taken = await pool.connect();
  await expect(storage.get(['a']).finally(() => taken.release())).rejects.toThrow(
    '`pool` has given no connection within 1000 ms',
  );
  expect(await storage.get(['a'])).toEqual([undefined]);
});

it("a call fails if a connection of the host's pool gets no answer, and the next call has a new one", async () => {
  const pool = newPool({ max: 1 });
  await open({ pool });
  const storage = await open({ pool, timeoutMs: 1_000 });
  pool.once('acquire', (client) => client.connection.stream.pause());
  await expect(storage.get(['a'])).rejects.toThrow('timeout');
  expect(await storage.get(['a'])).toEqual([undefined]);
});

it.each<[string, () => Options, string]>([
  ['a pool and a URL', () => ({ pool: newPool(), url: server.url }), 'pool excludes url and password'],
  ['a client as the pool', () => ({ pool: new pg.Client(server.url) as never }), 'pool must be a Pool'],
  [
    'more connections than the pool has',
    () => ({ pool: newPool({ max: 2 }), maxConnections: 3 }),
    'maxConnections is 3: must be an integer of 1..2',
  ],
  ['a text as the password', () => ({ url: server.url, password: 'secret' as never }), 'password must be a function'],
  [
    'a password function that fails',
    () => ({ url: server.url, password: () => Promise.reject(new Error('no token')) }),
    'no token',
  ],
])('opening the storage with %s rejects', async (_, options, message) => {
  await expect(open(options())).rejects.toThrow(message);
});

it('a password function that fails leaves no connection open', async () => {
  const sockets = () => process.getActiveResourcesInfo().filter((name) => name === 'TCPSocketWrap').length;
  await until(() => sockets() === 0);
  await expect(open({ url: server.url, password: () => Promise.reject(new Error('no token')) })).rejects.toThrow();
  await expect.poll(sockets, { timeout: 20_000 }).toBe(0);
});
