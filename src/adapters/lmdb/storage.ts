/** A storage for `openBroker` in an LMDB folder. */

import { IsthmusError, show } from '../../modules/errors.js';
import { getOrCreate } from '../../platform/index.js';
import { CommitFailure, type Folder, preparedFolder, type Table } from '../../platform/lmdb-folder/index.js';
import type { BrokerStorage, LogEntry, StorageChange } from '../../ports/index.js';
import { refuse } from './checks.js';
import { openStoreFolder } from './environment.js';

/** The storage of one cluster in a folder. */
export interface LmdbStorage extends BrokerStorage {
  /** Finishes the updates that have begun, and closes the folder. Later calls reject. */
  close(): Promise<void>;
}

interface Tables {
  readonly records: Table<string, Uint8Array>;
  readonly logs: Table<Uint8Array, Uint8Array>;
}

const TABLES = ['storage-records', 'storage-logs'] as const;
const INDEX_BYTES = 8;

/** All storages of this process on one folder share it, so that they need one thread, and their updates share commits. */
const folders = new Map<string, { readonly opening: Promise<Folder<Tables>>; users: number }>();

/**
 * Opens the storage in a folder, and creates it if there is none. It needs no server. Several processes of one machine may open
 * the same folder, which must be on a local disk. Their updates take turns, so a process that is suspended inside one holds up
 * the others. Rejects with `invalidArgument` if the folder has other data, such as the topics of `openStore`.
 *
 * The data file keeps a reserve that new entries cannot use, so that a broker can acknowledge and prune on a full disk.
 *
 * @example
 * ```ts
 * const broker = await openBroker(await lmdbStorage('data/east'), { cluster: 'east', remotes: ['west'] });
 * ```
 */
export async function lmdbStorage(path: string): Promise<LmdbStorage> {
  const folder = preparedFolder(path);
  const shared = getOrCreate(folders, folder, () => ({ opening: openTables(folder), users: 0 }));
  shared.users++;
  const opened = await shared.opening.catch((error: unknown) => {
    if (folders.get(folder) === shared) folders.delete(folder);
    throw error;
  });
  const { records, logs } = opened.tables;
  const updates = new Set<Promise<unknown>>();
  let closing: Promise<void> | undefined;
  const checkOpen = () => {
    if (closing !== undefined) throw new IsthmusError('invalidState', `the storage ${show(folder)} is closed`);
  };
  const refresh = () => {
    checkOpen();
    opened.refresh();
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
      const update = store(opened, () => decide(valuesOf(keys)));
      updates.add(update);
      try {
        await update;
      } finally {
        updates.delete(update);
      }
    },
    close() {
      closing ??= Promise.allSettled(updates).then(async () => {
        if (--shared.users > 0) return;
        folders.delete(folder);
        await opened.close();
      });
      return closing;
    },
  };
}

function openTables(folder: string): Promise<Folder<Tables>> {
  return openStoreFolder(folder, (root, table): Tables => {
    // LMDB stores the names of all tables as keys of its root table.
    const strange = [...root.getKeys()].find((name) => !TABLES.some((table) => table === name));
    if (strange !== undefined) {
      const isOldStore = [...root.getKeys()].includes('meta');
      const what = isOldStore ? 'it has the topics of `openStore`' : `it contains ${show(strange)}`;
      refuse('storage', folder, `${what}. Give \`lmdbStorage\` a folder of its own`);
    }
    return {
      records: table(TABLES[0], { encoding: 'string', keyEncoding: 'binary' }),
      logs: table(TABLES[1], { encoding: 'binary', keyEncoding: 'binary' }),
    };
  });
}

async function store(folder: Folder<Tables>, decide: () => StorageChange): Promise<void> {
  try {
    await folder.transact(() => {
      const change = decide();
      // Only new entries must leave the reserve free. Acknowledgements, leases and pruning may use it.
      if (change.appends.length > 0) folder.claimRoom(sizesOf(change));
      write(folder.tables, change);
    });
  } catch (error) {
    // The pages that a commit frees are usable only after one more commit. Without it, each retry could fail.
    if (error instanceof CommitFailure)
      await folder.transact(() => rewriteRecord(folder.tables)).catch(() => undefined);
    throw error;
  }
}

function sizesOf({ puts, appends }: StorageChange): number[] {
  return [
    ...puts.map(({ key, value }) => key.length + Buffer.byteLength(value)),
    ...appends.map(({ log, bytes }) => log.length + bytes.length),
  ];
}

/** Changes no value, but makes LMDB commit. */
function rewriteRecord({ records }: Tables): void {
  for (const { key, value } of [...records.getRange({ limit: 1 })]) records.put(key, value);
}

function write({ records, logs }: Tables, { puts, deletes, appends, trims }: StorageChange): void {
  for (const { key, value } of puts) records.put(keyOf(key), value);
  for (const key of deletes) records.remove(keyOf(key));
  for (const { log, index, bytes } of appends) logs.put(entryKeyOf(log, index), bytes);
  for (const { log, before } of trims) {
    for (const key of [...logs.getKeys(rangeOf(log, 0, before))]) logs.remove(key);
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
