/** Runs one task once, on a new database or file. */
import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { openPostgresStore } from 'isthmus/replication/postgres';
import { openSqliteStore } from 'isthmus/replication/sqlite';
import type { Log } from '../logs/log.js';
import { createPostgresTable } from '../logs/postgres-table.js';
import { readyLog } from '../logs/ready-log.js';
import { createSqliteTable } from '../logs/sqlite-table.js';
import type { Place } from '../node.js';
import type { NodeProcess } from '../node-process.js';
import type { Server } from '../server.js';
import { MOST_PRODUCERS } from './rows.js';
import type { Task } from './tasks.js';

export const CONTENDERS = ['plain', 'isthmus'] as const;

export interface Trial {
  readonly contender: (typeof CONTENDERS)[number];
  readonly task: Task;
  readonly scale: number;
  /** It runs the replication that listens for the writes to a ready store. */
  readonly listener: NodeProcess;
}

export async function runOnPostgres(server: Server, trial: Trial): Promise<number> {
  const { url, pool, drop } = await server.createDatabase(MOST_PRODUCERS);
  const log = trial.contender === 'plain' ? await createPostgresTable(pool) : readyLog(await openPostgresStore(pool));
  const ms = await run(trial, { url }, log, () => trial.task({ log, pool }, trial.scale));
  await drop();
  return ms;
}

export async function runOnSqlite(parentFolder: string, trial: Trial): Promise<number> {
  const folder = mkdtempSync(join(parentFolder, 'sqlite-'));
  const file = join(folder, 'trial.db');
  const log = trial.contender === 'plain' ? createSqliteTable(file) : readyLog(await openSqliteStore(file));
  const ms = await run(trial, { file }, log, () => trial.task({ log, pool: undefined }, trial.scale));
  rmSync(folder, { recursive: true });
  return ms;
}

async function run({ contender, listener }: Trial, place: Place, log: Log, work: () => Promise<number>) {
  if (contender === 'isthmus') {
    await listener.call('open', place);
    await listener.call('start', 'east');
  }
  const ms = await work();
  if (contender === 'isthmus') await listener.call('close');
  await log.close();
  return ms;
}
