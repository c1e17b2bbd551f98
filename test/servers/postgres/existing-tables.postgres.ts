/** Follows docs/library/existing-tables.md with its SQL and its programs as printed, each program in a process of its own. */
import { execFile, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { freePort, type PostgresServer, query, startPostgres } from '../../../scripts/postgres/server.js';
import { bundle } from '../../support/bundle.js';
import { blockOf } from './manual-sql.js';

const PAGE = 'existing-tables.md';
const TABLE = blockOf(PAGE, 'CREATE TABLE');
const TRIGGER = blockOf(PAGE, 'CREATE TRIGGER');
const NEW_KEY = blockOf(PAGE, 'WITH own AS');
const PATIENCE = { timeout: 90_000, interval: 100 };

function programWith(part: string): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-existing-tables-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, 'main.ts'), blockOf(PAGE, part, 'ts'));
  return bundle(pathToFileURL(join(folder, 'main.ts')));
}

async function newCluster(server: PostgresServer, name: string) {
  const url = await server.createDatabase(name);
  await query(url, TABLE);
  const sql = (text: string, values?: unknown[]) => query(url, text, values);
  // The amounts have more digits than a number of JavaScript.
  const insert = (count: number) =>
    sql(
      'INSERT INTO orders (customer, amount) SELECT $1, n + 0.12345678901234567890123 FROM generate_series(1, $2) AS n',
      [`${name} "'\\ä😀`, count],
    );
  return { name, url, port: await freePort(), token: randomUUID(), log: '', sql, insert };
}

type Cluster = Awaited<ReturnType<typeof newCluster>>;

/** Returns a function that ends the process as `kill -9` does. */
function start(program: string, cluster: Cluster, peer: Cluster): () => Promise<void> {
  const env = {
    DATABASE_URL: cluster.url,
    CLUSTER: cluster.name,
    PORT: String(cluster.port),
    TOKEN: cluster.token,
    PEER: peer.name,
    PEER_URL: `http://127.0.0.1:${peer.port}`,
    PEER_TOKEN: peer.token,
  };
  const child = spawn(process.execPath, [program], { env, stdio: ['ignore', 'ignore', 'pipe'] });
  child.stderr.setEncoding('utf8').on('data', (text) => {
    cluster.log += text;
  });
  async function kill(): Promise<void> {
    if (child.kill('SIGKILL')) await once(child, 'exit');
  }
  onTestFinished(kill);
  return kill;
}

async function summaryOf({ sql }: Cluster) {
  const [summary] = await sql("SELECT count(*)::int, md5(string_agg(orders::text, '' ORDER BY id)) FROM orders");
  return summary;
}

it('both tables end with the same rows, through old rows, a kill, a forgotten WHEN and each refusal of the page', async () => {
  const server = await startPostgres({ fsync: 'off' });
  onTestFinished(server.stop);
  const [setup, program] = await Promise.all([programWith('store.close()'), programWith('replicateCluster(')]);
  const [east, west] = [await newCluster(server, 'east'), await newCluster(server, 'west')];

  async function untilCounts(count: number): Promise<void> {
    const counts = async () => [(await summaryOf(east))?.count, (await summaryOf(west))?.count, east.log + west.log];
    await expect.poll(counts, PATIENCE).toEqual([count, count, expect.any(String)]);
  }
  async function expectRows(count: number): Promise<void> {
    await untilCounts(count);
    expect(await summaryOf(west)).toEqual(await summaryOf(east));
  }
  const untilReported = (cluster: Cluster, error: string) => expect.poll(() => cluster.log, PATIENCE).toContain(error);

  // 1. Both tables have rows before the trigger. The trigger of west lacks its WHEN at first.
  for (const cluster of [east, west]) {
    await cluster.insert(100);
    await promisify(execFile)(process.execPath, [setup], { env: { DATABASE_URL: cluster.url } });
    await cluster.sql(cluster === east ? TRIGGER : TRIGGER.replace('WHEN (NOT isthmus.is_copy())', ''));
  }
  start(program, east, west);
  const killWest = start(program, west, east);
  await untilReported(east, 'is_copy');
  expect(await summaryOf(west)).toMatchObject({ count: 100 });
  await west.sql(/CREATE TRIGGER [^;]+/.exec(TRIGGER)?.[0].replace('CREATE', 'CREATE OR REPLACE') ?? '');
  await expectRows(200);

  // 2. New rows travel in both directions, also across a kill. A rolled back row does not travel.
  await east.sql("BEGIN; INSERT INTO orders (customer, amount) VALUES ('rolled back', 0); ROLLBACK");
  await Promise.all([east.insert(300), west.insert(300)]);
  await killWest();
  const id = randomUUID();
  for (const { sql, name } of [east, west]) await sql('INSERT INTO orders VALUES ($1, $2, 1)', [id, name]);
  await Promise.all([east.insert(10), west.insert(10)]);
  start(program, west, east);

  // 3. Both clusters have used one key.
  for (const cluster of [east, west]) await untilReported(cluster, 'duplicate key');
  for (const { sql } of [east, west]) await sql(NEW_KEY, [id]);
  await untilCounts(823);
  for (const { sql } of [east, west]) await sql('DELETE FROM orders WHERE id = $1', [id]);
  await expectRows(822);

  // 4. West lacks a column, and has a stricter constraint.
  await west.sql('ALTER TABLE orders ADD CONSTRAINT is_positive CHECK (amount > 0)');
  await east.sql("ALTER TABLE orders ADD note text; INSERT INTO orders (customer, amount, note) VALUES ('anna', -1, 'refund')");
  await untilReported(east, 'does not exist');
  await west.sql('ALTER TABLE orders ADD note text, DROP CONSTRAINT is_positive');
  await expectRows(823);
}, 300_000);
