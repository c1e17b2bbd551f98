/** A key-value store, in memory or on disk with LMDB. */

import { openFolder, preparedFolder, type Table } from '../../lmdb-folder/index.js';
import { IsthmusError, show } from '../../modules/errors.js';

export interface Tables {
  get(key: string): unknown;
  /** Stores all values or none; undefined removes a key. On disk, the values are safe once it resolves. */
  write(changes: ReadonlyMap<string, unknown>): Promise<void>;
  /** True once another process has written to the folder. All later writes of this one are refused. */
  isTaken(): boolean;
  close(): Promise<void>;
}

export function memoryTables(): Tables {
  const values = new Map<string, unknown>();
  return {
    get: (key) => values.get(key),
    write: async (changes) => {
      for (const [key, value] of changes) {
        if (value === undefined) values.delete(key);
        else values.set(key, value);
      }
    },
    isTaken: () => false,
    close: async () => undefined,
  };
}

type Database = Table<unknown, string>;

/** The key that identifies the newest writer process. All older writers are fenced. */
const OWNER = 'owner';

/** The key of the folder's format number. A folder that has an owner and no number is of format 1. */
const FORMAT_KEY = 'format';
/** Raise this number when an older version would misread the keys or values. An older version ignores keys that it does not know. */
const FORMAT = 1;

/** The folders that this process has open. A second sender on one of them would fence the first. */
const OPEN_FOLDERS = new Set<string>();

async function loadLmdb() {
  // Bundlers accept a missing package only within `try`.
  try {
    return await import('lmdb');
  } catch (cause) {
    const remedy = 'npm install lmdb, and keep it outside a bundle';
    throw new IsthmusError('invalidArgument', `a sender with a folder needs the package lmdb: ${remedy}`, { cause });
  }
}

/**
 * Opens a folder, and creates it if there is none. Rejects, and changes no data, if this process has it open already, or if it
 * contains data that this version cannot read. Needs the package `lmdb`. Each write is synced to disk. Once another process has
 * written to the folder, all writes of this one are refused.
 */
export async function lmdbTables(folder: string): Promise<Tables> {
  const lmdb = await loadLmdb();
  const path = preparedFolder(folder);
  if (OPEN_FOLDERS.has(path)) throw unusable(folder, 'another sender of this process uses it');
  OPEN_FOLDERS.add(path);
  const opened = await openFolder({
    lmdb,
    path,
    unusable: (reason, cause) => unusable(folder, reason, { cause }),
    tables(_, table): Database {
      const root = table<unknown, string>();
      checkFormat(folder, root);
      return root;
    },
  }).catch((error: unknown) => {
    OPEN_FOLDERS.delete(path);
    throw error;
  });
  const database = opened.tables;
  const owner = `${process.pid} ${performance.timeOrigin} ${Math.random()}`;
  let hasWritten = false;
  const isTaken = () => hasWritten && database.get(OWNER) !== owner;
  return {
    get: (key) => database.get(key),
    isTaken,
    async write(changes) {
      await opened.transact(() => {
        if (!hasWritten) {
          // Check again, because a newer version may have converted the folder since this process opened it.
          checkFormat(folder, database);
          database.put(OWNER, owner);
          database.put(FORMAT_KEY, FORMAT);
        } else if (isTaken()) {
          throw new IsthmusError('invalidArgument', `folder ${show(folder)}: another process uses it now`);
        }
        for (const [key, value] of changes) database.put(key, value);
      });
      hasWritten = true;
    },
    async close() {
      await opened.close();
      OPEN_FOLDERS.delete(path);
    },
  };
}

/** Throws unless the database is empty, or was written by a sender in the format that this version reads. */
function checkFormat(folder: string, database: Database): void {
  const [firstKey] = database.getKeys({ limit: 1 });
  if (firstKey === undefined) return;
  const format = read(database, FORMAT_KEY);
  if (typeof format === 'number' && format > FORMAT) {
    throw unusable(folder, `it has format ${format}, and this version reads format ${FORMAT}: upgrade this process`);
  }
  // Every write of a sender stores the owner.
  if (read(database, OWNER) === undefined) {
    const found = `it contains other data, with the key ${show(firstKey)}, for example the topics of \`openStore\``;
    throw unusable(folder, `${found}: give the sender a folder of its own`);
  }
  if (format !== undefined && format !== FORMAT) throw unusable(folder, `its format number is ${show(format)}`);
}

function read(database: Database, key: string): unknown {
  try {
    return database.get(key);
  } catch {
    return 'unreadable';
  }
}

function unusable(folder: string, reason: string, options?: { cause: unknown }): IsthmusError {
  return new IsthmusError('invalidArgument', `folder ${show(folder)} cannot be opened: ${reason}`, options);
}
