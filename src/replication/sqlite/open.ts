/** Opens or creates the file of a store. */
import { chmodSync, realpathSync, statSync, writeFileSync } from 'node:fs';
import { IsthmusError, isRecord, messageOf, refuseArgument, show } from '../../modules/errors.js';
import type { MessageHashes } from '../index.js';
import { checkStoreOptions, type ReadyStore, type ReadyStoreOptions, storeOn } from '../ready-store/index.js';
import { whenFree } from './busy.js';
import { FileConnection } from './connection.js';
import { databaseOf, type OpenFile } from './database.js';
import { joinUsers, takeNewLife } from './life.js';
import { createSchema, hasSchema } from './schema.js';
import { checkLogFits } from './stale-log.js';

const OWNER_ONLY = 0o600;
const GROUP_AND_OTHERS = 0o077;
/** A run fills at most half of such a page. */
const PAGE_BYTES = 16_384;

/**
 * Opens the store in a file of SQLite, and creates the file if necessary. Only its owner can read the file. Several processes on one machine
 * can use it at the same time. Rejects with `invalidState`, and changes nothing, if the file is no store of this or an earlier version.
 *
 * @example
 * ```ts
 * async function write(): Promise<void> {
 *   const store = await openSqliteStore('east.db');
 *   await store.append('orders', [Buffer.from('order 1')]);
 *   await store.close();
 * }
 * ```
 */
export async function openSqliteStore<Message extends MessageHashes = MessageHashes>(
  file: string,
  options: ReadyStoreOptions<Message> = {},
): Promise<ReadyStore<Message>> {
  if (typeof file !== 'string' || file === '' || file === ':memory:') {
    refuseArgument('the file', file, 'the path of a file on a local disk');
  }
  const timeoutMs = checkStoreOptions(options);
  const opened = await openFile(file, timeoutMs).catch((cause: unknown) => {
    if (cause instanceof IsthmusError) throw cause;
    throw new IsthmusError('invalidState', `the file ${show(file)} cannot be opened: ${messageOf(cause)}`, { cause });
  });
  return storeOn(databaseOf(opened, timeoutMs), options.codec).store;
}

async function openFile(given: string, timeoutMs: number): Promise<OpenFile> {
  createIfMissing(given);
  const file = realpathSync(given);
  await whenFree(timeoutMs, () => checkLogFits(file));
  const opened: { close(): void }[] = [];
  try {
    const writer = new FileConnection(file);
    const { database } = writer;
    opened.push(database);
    await whenFree(timeoutMs, () => hasSchema(database, given));
    for (const suffix of ['', '-wal', '-shm']) keepPrivate(`${file}${suffix}`);
    await whenFree(timeoutMs, () => {
      database.exec(`PRAGMA page_size = ${PAGE_BYTES}; PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL`);
      database.exec('BEGIN IMMEDIATE');
    });
    createSchema(database, given);
    createIfMissing(`${file}-lock`);
    const users = joinUsers(`${file}-lock`, () => takeNewLife(writer));
    opened.push(users);
    database.exec('COMMIT');
    return { reader: new FileConnection(file), writer, users };
  } catch (error) {
    for (const one of opened.reverse()) one.close();
    throw error;
  }
}

/** It must not open a file that exists: closing any descriptor of a file drops all locks of this process on that file. */
function createIfMissing(file: string): void {
  try {
    writeFileSync(file, '', { flag: 'wx', mode: OWNER_ONLY });
  } catch (error) {
    if (!isRecord(error) || error.code !== 'EEXIST') throw error;
  }
}

/** A restored file can have a wider mode. SQLite gives its new side files the mode of the main file. */
function keepPrivate(file: string): void {
  const stats = statSync(file, { throwIfNoEntry: false });
  const isShared = stats !== undefined && (stats.mode & GROUP_AND_OTHERS) !== 0;
  if (isShared && stats.uid === process.getuid?.()) chmodSync(file, stats.mode & OWNER_ONLY);
}
