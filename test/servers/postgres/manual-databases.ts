/** Databases with the tables of docs/library/replicate-cluster.md, and copies of them. */
import { randomUUID } from 'node:crypto';
import { type PostgresServer, query } from '../../../scripts/postgres/server.js';
import { CLUSTER_TABLES } from './manual-sql.js';

const newName = () => `cluster_${randomUUID().slice(0, 8)}`;

export function databaseOf(url: string): string {
  return new URL(url).pathname.slice(1);
}

/** Returns the URL of the new database. */
export async function newDatabase(server: PostgresServer, tables = CLUSTER_TABLES): Promise<string> {
  const url = await server.createDatabase(newName());
  await query(url, tables);
  return url;
}

/** Returns the URL of the copy. PostgreSQL copies only a database without connections. */
export async function copyByTemplate(server: PostgresServer, url: string): Promise<string> {
  const name = newName();
  await query(server.url, `CREATE DATABASE ${name} TEMPLATE ${databaseOf(url)}`);
  return new URL(name, url).href;
}
