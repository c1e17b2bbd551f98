/** Databases and pools for the tests of the ready store on PostgreSQL. */
import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { openPostgresStore, type PostgresStoreOptions } from 'isthmus/replication/postgres';
import pg from 'pg';
import { onTestFinished } from 'vitest';
import { findPostgres, type PostgresServer, query } from '../../../../scripts/postgres/server.js';
import type { KeyedMessage } from '../../../replication/ready-store/batches.js';

export const FAST = { fsync: 'off', full_page_writes: 'off' };

/** The statement of the manual. */
export const NEW_LIFE = "SELECT setval('isthmus.life', 1, false)";

export function runTool(name: string, url: string, flags: readonly string[] = [], input = ''): string {
  const programs = dirname(realpathSync(join(findPostgres() ?? '', 'initdb')));
  return execFileSync(join(programs, name), [`--dbname=${url}`, ...flags], { input, encoding: 'utf8' });
}

export function newName(): string {
  return `store_${randomUUID().slice(0, 8)}`;
}

export function databaseOf(url: string): string {
  return new URL(url).pathname.slice(1);
}

/** The same database at the address of another server or of a pooler. */
export function through(other: { readonly url: string }, url: string): string {
  return new URL(databaseOf(url), other.url).href;
}

/** Returns the URL of the copy. PostgreSQL copies only a database without connections. */
export async function copyByTemplate(server: PostgresServer, url: string): Promise<string> {
  const name = newName();
  await query(server.url, `CREATE DATABASE ${name} TEMPLATE ${databaseOf(url)}`);
  return new URL(name, url).href;
}

/** The pool has no listener for its errors, as in a careless program. The test ends it, unless it has done so earlier. */
export function poolAt(url: string, config: pg.PoolConfig = {}): pg.Pool {
  const pool = new pg.Pool({ connectionString: url, ...config });
  onTestFinished(async () => {
    if (!pool.ending) await pool.end();
  });
  return pool;
}

export async function storeOn(pool: pg.Pool, options?: PostgresStoreOptions<KeyedMessage>) {
  const store = await openPostgresStore(pool, options);
  onTestFinished(() => store.close());
  return store;
}

/** Opens the store as a new process does. `end` closes all connections of that process. */
export async function processAt(url: string, options?: PostgresStoreOptions<KeyedMessage>, config?: pg.PoolConfig) {
  const pool = poolAt(url, config);
  const store = await storeOn(pool, options);
  return { pool, store, end: () => store.close().then(() => pool.end()) };
}

export async function storeAt(url: string, options?: PostgresStoreOptions<KeyedMessage>, config?: pg.PoolConfig) {
  return (await processAt(url, options, config)).store;
}

/** A connection of the application, which ends with the test. */
export async function clientAt(url: string): Promise<pg.Client> {
  const client = new pg.Client(url).on('error', () => undefined);
  await client.connect();
  onTestFinished(() => client.end());
  return client;
}

export async function tablesOf(url: string, schema = 'isthmus'): Promise<string[]> {
  const rows = await query(url, 'SELECT tablename FROM pg_tables WHERE schemaname = $1 ORDER BY 1', [schema]);
  return rows.map((row) => row.tablename);
}

/** Copies each table of a schema at one moment. The returned function truncates the tables, and puts the rows back. */
export async function backUpTables(url: string, schema: string): Promise<() => Promise<void>> {
  const tables = await tablesOf(url, schema);
  const suffix = newName();
  const forEachTable = (text: (table: string, copy: string) => string) =>
    tables.map((table) => text(`${schema}.${table}`, `${schema}_backups.${table}_${suffix}`)).join(';');
  await query(
    url,
    `BEGIN ISOLATION LEVEL REPEATABLE READ;
    CREATE SCHEMA IF NOT EXISTS ${schema}_backups;
    ${forEachTable((table, copy) => `CREATE TABLE ${copy} AS TABLE ${table}`)};
    COMMIT`,
  );
  const fill = forEachTable((table, copy) => `INSERT INTO ${table} OVERRIDING SYSTEM VALUE TABLE ${copy}`);
  return () => despiteLocks(url, `TRUNCATE ${tables.map((table) => `${schema}.${table}`).join()}; ${fill}`);
}

const LOCK_NOT_AVAILABLE = '55P03';

/** A running store locks the tables in its own order, so this transaction gives way and tries again. */
async function despiteLocks(url: string, statements: string): Promise<void> {
  try {
    await query(url, `SET lock_timeout = 100; ${statements}`);
  } catch (error) {
    if (!(error instanceof pg.DatabaseError) || error.code !== LOCK_NOT_AVAILABLE) throw error;
    await despiteLocks(url, statements);
  }
}
