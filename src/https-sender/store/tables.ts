/** A key-value store, in memory or on disk with LMDB. */
import type { RootDatabase } from 'lmdb';
import { IsthmusError, messageOf, show } from '../../core/errors.js';
import { preparedFolder, syncFolder } from '../../platform/index.js';

export interface Tables {
  get(key: string): unknown;
  /** Stores all values or none; undefined removes a key. On disk, the values are safe once it resolves. */
  write(changes: ReadonlyMap<string, unknown>): Promise<void>;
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
    close: async () => undefined,
  };
}

type Database = RootDatabase<unknown, string>;

/** The key that identifies the newest writer process. All older writers are fenced. */
const OWNER = 'owner';

/** The key of the folder's format number. A folder that has an owner and no number is of format 1. */
const FORMAT_KEY = 'format';
/** Raise this number when an older version would misread the keys or values. An older version ignores keys that it does not know. */
const FORMAT = 1;

/** The folders that this process has open. If it opened one twice, LMDB would block the whole process for ever. */
const OPEN_FOLDERS = new Set<string>();

/**
 * Opens a folder, and creates it if there is none. Rejects, and changes no data, if this process has it open already, or if it
 * contains data that this version cannot read. Needs the package `lmdb`. Each write is synced to disk. Once another process has
 * written to the folder, all writes of this one are refused.
 */
export async function lmdbTables(folder: string): Promise<Tables> {
  const { open } = await import('lmdb').catch((cause: unknown) => {
    throw new IsthmusError('invalidArgument', 'a sender with a folder needs the package lmdb: npm install lmdb', {
      cause,
    });
  });
  const path = preparedFolder(folder);
  if (OPEN_FOLDERS.has(path)) throw unusable(folder, 'another sender of this process uses it');
  let database: Database;
  try {
    database = open(path, { noSubdir: false, overlappingSync: false, eventTurnBatching: false });
  } catch (cause) {
    throw unusable(folder, messageOf(cause), { cause });
  }
  try {
    checkFormat(folder, database);
  } catch (error) {
    await database.close();
    throw error;
  }
  OPEN_FOLDERS.add(path);
  syncFolder(path);
  const owner = `${process.pid} ${performance.timeOrigin} ${Math.random()}`;
  let hasWritten = false;
  return {
    get: (key) => database.get(key),
    write: (changes) =>
      // Use a child transaction, because only there does LMDB undo all changes when the function throws.
      database.childTransaction(() => {
        if (!hasWritten) {
          // Check again, because a newer version may have converted the folder since this process opened it.
          checkFormat(folder, database);
          database.putSync(OWNER, owner);
          database.putSync(FORMAT_KEY, FORMAT);
        } else if (database.get(OWNER) !== owner) {
          throw new IsthmusError('invalidArgument', `folder ${show(folder)}: another process uses it now`);
        }
        hasWritten = true;
        for (const [key, value] of changes) {
          if (value === undefined) database.removeSync(key);
          else database.putSync(key, value);
        }
      }),
    async close() {
      await database.close();
      OPEN_FOLDERS.delete(path);
    },
  };
}

/** Throws unless the database is empty, or was written by a sender in the format that this version reads. */
function checkFormat(folder: string, database: Database): void {
  const [firstKey] = database.getKeys({ limit: 1 });
  if (firstKey === undefined) return;
  const format = database.doesExist(FORMAT_KEY) ? readFormat(database) : undefined;
  if (typeof format === 'number' && format > FORMAT) {
    throw unusable(folder, `it has format ${format}, and this version reads format ${FORMAT}: upgrade this process`);
  }
  // Every write of a sender stores the owner.
  if (!database.doesExist(OWNER)) {
    const found = `it contains other data, with the key ${show(firstKey)}, for example the topics of \`openStore\``;
    throw unusable(folder, `${found}: give the sender a folder of its own`);
  }
  if (format !== undefined && format !== FORMAT) throw unusable(folder, `its format number is ${show(format)}`);
}

function readFormat(database: Database): unknown {
  try {
    return database.get(FORMAT_KEY);
  } catch {
    return 'unreadable';
  }
}

function unusable(folder: string, reason: string, options?: { cause: unknown }): IsthmusError {
  return new IsthmusError('invalidArgument', `folder ${show(folder)} cannot be opened: ${reason}`, options);
}
