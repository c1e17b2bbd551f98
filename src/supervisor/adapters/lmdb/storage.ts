/** A storage for `openBroker` in an LMDB folder. */

import { IsthmusError, show } from '../../../modules/errors.js';
import type { BrokerStorage, LogEntry } from '../../ports/index.js';
import { checkWhole } from './migration/progress.js';
import { holdFolder, indexIn, keyOf, rangeOf, store } from './tables.js';

/** The storage of one cluster in a folder. */
export interface LmdbStorage extends BrokerStorage {
  /** Finishes the updates that have begun, and closes the folder. Later calls reject. */
  close(): Promise<void>;
}

/**
 * Opens the storage in a folder, and creates it if there is none. It needs no server. Several processes of one machine may open
 * the same folder, which must be on a local disk. Their updates take turns, so a process that is suspended inside one holds up
 * the others. Rejects with `invalidArgument` if the folder has other data, or if `migrateStore` has not
 * finished it.
 *
 * The data file keeps a reserve that new entries cannot use, so that a broker can acknowledge and prune on a full disk.
 *
 * @example
 * ```ts
 * const broker = await openBroker(await lmdbStorage('data/east'), { cluster: 'east', remotes: ['west'] });
 * ```
 */
export async function lmdbStorage(path: string): Promise<LmdbStorage> {
  const held = await holdFolder(path);
  const { folder } = held;
  try {
    checkWhole(held);
  } catch (error) {
    await held.release();
    throw error;
  }
  const { records, logs } = folder.tables;
  const updates = new Set<Promise<unknown>>();
  let closing: Promise<void> | undefined;
  const checkOpen = () => {
    if (closing !== undefined) throw new IsthmusError('invalidState', `the storage ${show(held.path)} is closed`);
  };
  const refresh = () => {
    checkOpen();
    folder.refresh();
  };
  const valuesOf = (keys: readonly string[]) => keys.map((key) => records.get(keyOf(key)));

  return {
    async get(keys) {
      refresh();
      return valuesOf(keys);
    },
    async read(log, from, { maxEntries, maxBytes }) {
      refresh();
      const entries: LogEntry[] = [];
      let size = 0;
      for (const { key, value } of logs.getRange({ ...rangeOf(log, from), limit: maxEntries })) {
        entries.push({ index: indexIn(key), bytes: value });
        size += value.length;
        if (size >= maxBytes) break;
      }
      return entries;
    },
    async update([...keys], decide) {
      checkOpen();
      // LMDB has one writer at a time, so all keys are locked.
      const update = store(folder, () => decide(valuesOf(keys)));
      updates.add(update);
      try {
        await update;
      } finally {
        updates.delete(update);
      }
    },
    close() {
      closing ??= Promise.allSettled(updates).then(held.release);
      return closing;
    },
  };
}
