/** Two clusters that follow docs/library/existing-tables.md with its SQL and its programs as printed, each program in a process of its own. */
import { execFile, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { expect, onTestFinished } from 'vitest';
import { freePort } from '../../../scripts/free-ports.js';
import { type PostgresServer, query, startPostgres } from '../../../scripts/postgres/server.js';
import { root } from '../../project/manual.js';
import { bundle } from '../../support/bundle.js';
import { blockOf } from './manual-sql.js';

const PAGE = 'library/existing-tables.md';
const TABLE = blockOf(PAGE, 'CREATE TABLE');
export const TRIGGER = blockOf(PAGE, 'CREATE TRIGGER');
export const NEW_KEY = blockOf(PAGE, 'DELETE FROM orders').trim().split('\n');
const PATIENCE = { timeout: 90_000, interval: 100 };

export const PROGRAM = blockOf(PAGE, 'replicateCluster(', 'ts');

function bundleOf(code: string): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-existing-tables-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'), 'junction');
  writeFileSync(join(folder, 'main.ts'), code);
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

/** Both tables have 100 rows, and both databases have the schema of the store. The triggers are missing. */
export async function newStage(code = PROGRAM) {
  const server = await startPostgres({ fsync: 'off' });
  onTestFinished(server.stop);
  const [setup, program] = await Promise.all([bundleOf(blockOf(PAGE, 'store.close()', 'ts')), bundleOf(code)]);
  const [east, west] = [await newCluster(server, 'east'), await newCluster(server, 'west')];
  for (const cluster of [east, west]) {
    await cluster.insert(100);
    await promisify(execFile)(process.execPath, [setup], { env: { DATABASE_URL: cluster.url } });
  }

  async function untilCounts(count: number): Promise<void> {
    // A failure shows the reports too.
    const counts = async () => [(await summaryOf(east))?.count, (await summaryOf(west))?.count, east.log + west.log];
    await expect.poll(counts, PATIENCE).toEqual([count, count, expect.any(String)]);
  }

  return {
    east,
    west,
    start: (cluster: Cluster) => start(program, cluster, cluster === east ? west : east),
    untilCounts,
    untilReported: (cluster: Cluster, error: string) => expect.poll(() => cluster.log, PATIENCE).toContain(error),
    async expectRows(count: number): Promise<void> {
      await untilCounts(count);
      expect(await summaryOf(west)).toEqual(await summaryOf(east));
    },
  };
}
