/** A process that ends without `close` leaves its write-ahead log. SQLite applies that log to any file that is then copied into the place. */
import { statSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import { IsthmusError, show } from '../../modules/errors.js';
import { isBusy } from './busy.js';

/** Throws, and changes nothing, if the file and its log do not fit together. It reads the whole file, but only if that is newer than its log. */
export function checkLogFits(file: string): void {
  const log = statSync(`${file}-wal`, { throwIfNoEntry: false });
  if (log === undefined || log.size === 0 || statSync(file).ctimeMs < log.mtimeMs || isIntact(file)) return;
  const found = `the file ${show(file)} is damaged, or does not belong to its log`;
  const remedy = `if you have replaced it by a backup, stop all its processes, and delete ${file}-wal and ${file}-shm`;
  throw new IsthmusError('invalidState', `${found}: ${remedy}`);
}

/** A connection that can write would move the log into the file when it closes. */
function isIntact(file: string): boolean {
  const reader = new DatabaseSync(file, { readOnly: true });
  try {
    return reader.prepare('PRAGMA integrity_check(1)').get()?.integrity_check === 'ok';
  } catch (error) {
    if (isBusy(error)) throw error;
    return false;
  } finally {
    reader.close();
  }
}
