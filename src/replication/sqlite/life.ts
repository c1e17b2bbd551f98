/**
 * The life of a store in a file. A file can have been copied or replaced while no process had it open, so the first process that opens it takes
 * a new life. A restore into an open file, by SQLite's backup, raises the version of its schema, and that takes a new life too.
 */
import { randomUUID } from 'node:crypto';
import { DatabaseSync } from 'node:sqlite';
import { isBusy } from './busy.js';
import type { FileConnection } from './connection.js';

/** Returns undefined if the store needs a new life. */
export function presentLife(connection: FileConnection): string | undefined {
  const text = 'SELECT life FROM ready_store, pragma_schema_version WHERE life_schema_version = schema_version';
  return connection.get<{ life: string }>(text)?.life;
}

/** The caller holds the write lock. */
export function takeNewLife(connection: FileConnection): string {
  const life = randomUUID();
  const text =
    'UPDATE ready_store SET life = ?, life_schema_version = (SELECT schema_version FROM pragma_schema_version)';
  connection.run(text, life);
  return life;
}

/**
 * Each open store holds a read lock on a second file, until the result is closed or the process ends. `whenFirst` runs if no other store
 * holds that lock. The locks of the store's own file would also count other programs, such as a backup. The caller holds the write lock
 * of the store, so only one process at a time joins.
 */
export function joinUsers(lockFile: string, whenFirst: () => void): DatabaseSync {
  const lock = new DatabaseSync(lockFile, { timeout: 0 });
  try {
    if (isAlone(lock)) whenFirst();
    lock.exec('BEGIN; SELECT count(*) FROM sqlite_schema');
    return lock;
  } catch (error) {
    lock.close();
    throw error;
  }
}

function isAlone(lock: DatabaseSync): boolean {
  try {
    lock.exec('BEGIN EXCLUSIVE; ROLLBACK');
    return true;
  } catch (error) {
    if (isBusy(error)) return false;
    throw error;
  }
}
