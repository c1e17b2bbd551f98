/** A storage for `openBroker` in an LMDB folder. */
import type { Database, RootDatabase } from 'lmdb';
import { IsthmusError, show } from '../../core/errors.js';
import { preparedFolder, syncFolder } from '../../platform/index.js';
import type { BrokerStorage, LogEntry, StorageChange } from '../../ports/index.js';
import { refuse } from './checks.js';
import { openRoot, withReason } from './environment.js';
import { transact } from './transact.js';

/** The storage of one cluster in a folder. */
export interface LmdbStorage extends BrokerStorage {
  /** Finishes the updates that have begun, and closes the folder. Later calls reject. */
  close(): Promise<void>;
}

interface OpenFolder {
  readonly root: RootDatabase<unknown, string>;
  readonly records: Database<string, Uint8Array>;
  readonly logs: Database<Uint8Array, Uint8Array>;
  users: number;
}

const TABLES = ['storage-records', 'storage-logs'] as const;
const INDEX_BYTES = 8;

/** All storages of this process on one folder share its environment, because LMDB's locks belong to the process. */
const folders = new Map<string, OpenFolder>();

/**
 * Opens the storage in a folder, and creates it if there is none. It needs no server. Several processes of one machine may open
 * the same folder, which must be on a local disk. Their updates take turns, so a process that freezes inside one holds up the
 * others. Rejects with `invalidArgument` if the folder has other data, such as the topics of `openStore`.
 *
 * @example
 * ```ts
 * const broker = await openBroker(await lmdbStorage('data/east'), { cluster: 'east', remotes: ['west'] });
 * ```
 */
export async function lmdbStorage(path: string): Promise<LmdbStorage> {
  const folder = preparedFolder(path);
  const opened = folders.get(folder) ?? openFolder(folder);
  folders.set(folder, opened);
  opened.users++;
  const { root, records, logs } = opened;
  const updates = new Set<Promise<unknown>>();
  let closing: Promise<void> | undefined;
  const checkOpen = () => {
    if (closing !== undefined) throw new IsthmusError('invalidState', `the storage ${show(folder)} is closed`);
  };
  /** lmdb-js keeps one snapshot for a turn of the event loop, which would miss the updates of other processes. */
  const refresh = () => {
    checkOpen();
    root.resetReadTxn();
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
    async update(keys, decide) {
      checkOpen();
      // LMDB has one writer at a time, so all keys are locked.
      const update = transact(root, () => write(opened, decide(valuesOf(keys))));
      updates.add(update);
      try {
        await update;
      } catch (error) {
        throw await withReason(error);
      } finally {
        updates.delete(update);
      }
    },
    close() {
      closing ??= Promise.allSettled(updates).then(async () => {
        if (--opened.users > 0) return;
        folders.delete(folder);
        await root.close();
      });
      return closing;
    },
  };
}

function openFolder(folder: string): OpenFolder {
  const root = openRoot(folder);
  try {
    // LMDB stores the names of all tables as keys of its root table.
    const strange = [...root.getKeys()].find((name) => !TABLES.some((table) => table === name));
    if (strange !== undefined) {
      const isOldStore = [...root.getKeys()].includes('meta');
      const what = isOldStore ? 'it has the topics of `openStore`' : `it contains ${show(strange)}`;
      refuse('storage', folder, `${what}. Give \`lmdbStorage\` a folder of its own`);
    }
    const records = root.openDB<string, Uint8Array>(TABLES[0], { encoding: 'string', keyEncoding: 'binary' });
    const logs = root.openDB<Uint8Array, Uint8Array>(TABLES[1], { encoding: 'binary', keyEncoding: 'binary' });
    syncFolder(folder);
    return { root, records, logs, users: 0 };
  } catch (error) {
    // Report the first error, also if closing fails.
    root.close().catch(() => undefined);
    throw error;
  }
}

function write({ records, logs }: OpenFolder, { puts, deletes, appends, trims }: StorageChange): void {
  for (const { key, value } of puts) records.putSync(keyOf(key), value);
  for (const key of deletes) records.removeSync(keyOf(key));
  for (const { log, index, bytes } of appends) logs.putSync(entryKeyOf(log, index), bytes);
  for (const { log, before } of trims) {
    for (const key of [...logs.getKeys(rangeOf(log, 0, before))]) logs.removeSync(key);
  }
}

/** The length comes first, so that no name is the start of another. `more` bytes are left free at the end. */
function keyOf(name: string, more = 0): Buffer {
  const length = Buffer.byteLength(name);
  const key = Buffer.allocUnsafe(2 + length + more);
  key.writeUInt16BE(length);
  key.write(name, 2);
  return key;
}

/** The index is big-endian, so that the entries of a log sort in its order. */
function entryKeyOf(log: string, index: number): Buffer {
  const key = keyOf(log, INDEX_BYTES);
  key.writeBigUInt64BE(BigInt(index), key.length - INDEX_BYTES);
  return key;
}

function indexIn(key: Uint8Array): number {
  return Number(new DataView(key.buffer, key.byteOffset).getBigUint64(key.length - INDEX_BYTES));
}

function rangeOf(log: string, from: number, before = Number.MAX_SAFE_INTEGER) {
  return { start: entryKeyOf(log, from), end: entryKeyOf(log, before) };
}
