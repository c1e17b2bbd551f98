/** The address of a storage leads to another server, while the former primary stays writable. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';
import { inspect } from 'node:util';
import type { BrokerStorage } from 'isthmus';
import { openPostgresStorage } from 'isthmus/adapters/postgres';
import pg from 'pg';
import { afterAll, expect, it, onTestFinished, vi } from 'vitest';
import { startPostgres } from '../../../scripts/postgres/server.js';
import { systemClock } from '../../../src/platform/index.js';

const [former, next] = await Promise.all([startPostgres({ fsync: 'off' }), startPostgres({ fsync: 'off' })]);
afterAll(() => Promise.all([former.stop(), next.stop()]));
const { password } = new URL(former.url);
await run(next.url, `ALTER ROLE isthmus PASSWORD '${password}'`);
const nextUrl = Object.assign(new URL(next.url), { password }).href;

async function run(url: string, sql: string): Promise<void> {
  const client = new pg.Client(url);
  await client.connect();
  await client.query(sql).finally(() => client.end());
}

async function open(options: Parameters<typeof openPostgresStorage>[0]) {
  const storage = await openPostgresStorage(options);
  onTestFinished(storage.close);
  return storage;
}

const put = (storage: BrokerStorage, key: string) =>
  storage.update([key], () => ({ puts: [{ key, value: '1' }], deletes: [], appends: [], trims: [] }));

async function movableAddress() {
  let primary = former.url;
  const relay = createServer((near) => {
    pipeline(near, connect(Number(new URL(primary).port), '127.0.0.1'), near, () => undefined);
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void relay.close());
  await once(relay, 'listening');
  const url = Object.assign(new URL(former.url), { port: (relay.address() as AddressInfo).port }).href;
  const move = () => {
    primary = nextUrl;
  };
  return { url, move };
}

it.each(['url', 'pool'])('writes and notifications of a storage with a %s follow a switchover', async (schema) => {
  const { url, move } = await movableAddress();
  const pool = new pg.Pool({ connectionString: url }).on('error', () => undefined);
  onTestFinished(() => pool.end());
  const direct = await open({ url: nextUrl, schema });
  const storage = await open(schema === 'url' ? { url, schema } : { pool, schema });
  const woken = new Set<string>();
  storage.watch((key) => woken.add(key));
  const neighbour = await open({ url: former.url, schema });
  await expect.poll(() => put(neighbour, 'before').then(() => woken.has('before'))).toBe(true);

  move();
  const now = systemClock.now.bind(systemClock);
  const later = vi.spyOn(systemClock, 'now').mockImplementation(() => now() + 30_000);
  await put(storage, 'moved').finally(() => later.mockRestore());
  expect(await direct.get(['moved'])).toEqual(['1']);
  await expect.poll(() => put(direct, 'after').then(() => woken.has('after'))).toBe(true);
});

it('the error of an unused connection does not show the password', async () => {
  const errors: unknown[] = [];
  await open({ url: `${former.url}?application_name=unused`, listen: false, onError: (error) => errors.push(error) });
  await run(former.url, `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'unused'`);
  await expect.poll(() => errors.length).toBeGreaterThan(0);
  expect(inspect(errors, { depth: null, showHidden: true })).not.toContain(password);
});

it.each(['before', 'after'])('connections that the host opened %s the storage lead no write back', async (schema) => {
  const address = await movableAddress();
  const pool = new pg.Pool({ connectionString: address.url, idleTimeoutMillis: 0 }).on('error', () => undefined);
  onTestFinished(() => pool.end());
  const takeSome = () => Promise.all([1, 2, 3].map(() => pool.connect()));
  const early = schema === 'before' ? await takeSome() : undefined;
  const direct = await open({ url: nextUrl, schema });
  const storage = await open({ pool, schema });
  const taken = early ?? (await takeSome());

  address.move();
  const now = systemClock.now.bind(systemClock);
  const later = vi.spyOn(systemClock, 'now').mockImplementation(() => now() + 30_000);
  onTestFinished(() => later.mockRestore());
  await put(storage, 'first');
  for (const client of taken) client.release();
  await put(storage, 'second');
  expect(await direct.get(['first', 'second'])).toEqual(['1', '1']);
});
