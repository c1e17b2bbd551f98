/** Opens an LMDB folder. Reads run on the calling thread, and commits on a thread of their own. */
import type * as Lmdb from 'lmdb';
import { IsthmusError, messageOf, show } from '../../modules/errors.js';
import { blockingWriter } from './blocking-writer.js';
import { syncFolder } from './files.js';
import { checkProcessId, readerIds } from './readers.js';
import { type PageUsage, Room } from './room.js';
import { type AnyTable, Table, type TableContext, type TableOptions } from './table.js';
import { startThread } from './thread.js';
import { WriteLoop } from './write-loop.js';

/** How a user of LMDB opens its folder. */
export interface FolderPlan<Tables> {
  /** The package. The caller imports it, because it is optional. */
  readonly lmdb: Pick<typeof Lmdb, 'open' | 'compareKeys'>;
  /** A result of `preparedFolder`. */
  readonly path: string;
  /** Returns the error for a folder that LMDB cannot open. */
  unusable(reason: string, cause: unknown): Error;
  /** Throws if the folder has other data, and opens the tables. The table without a name is the root table. */
  tables(
    root: Lmdb.RootDatabase<unknown, string>,
    table: <V, K extends Lmdb.Key>(name?: string, options?: TableOptions) => Table<V, K>,
  ): Tables;
}

type Statistics = Record<'pageSize' | 'treeBranchPageCount' | 'treeLeafPageCount' | 'overflowPages', number>;

export interface Folder<Tables> {
  readonly tables: Tables;
  /** Makes later reads see the commits of other processes. lmdb-js otherwise keeps one snapshot for a turn of the event loop. */
  refresh(): void;
  /** Makes room for new records of these sizes, beyond the reserve for deletions. Rejects with the error of the disk. */
  makeRoom(recordSizes: readonly number[]): Promise<void>;
  /**
   * Like `makeRoom`, within the work of a transaction. If the file must grow first, the work runs again, possibly after
   * that of later calls. If the disk has no room, the transaction rejects, and stores nothing.
   */
  claimRoom(recordSizes: readonly number[]): void;
  /** The process id of each user that has read the folder, and still has it open. */
  readers(): readonly number[];
  /**
   * Runs work in one transaction, after that of earlier calls, and resolves once it is on disk. The work may run again, and only
   * its last run counts. If it throws, nothing is stored, and the promise rejects with that error. Rejects with `CommitFailure`
   * if the state on disk is unknown.
   */
  transact(work: () => void): Promise<void>;
  /** Finishes the transactions that have begun, and closes the folder. */
  close(): Promise<void>;
}

const OPTIONS = {
  // LMDB would otherwise treat a folder with a dot in its name as a file.
  noSubdir: false,
  // A replicator could otherwise read and send entries before they are safe on disk.
  overlappingSync: false,
  // If lmdb-js batched writes by itself, a failed commit would be an unhandled rejection.
  eventTurnBatching: false,
  // Keep the defaults of `maxFreeSpaceToLoad` and `maxFreeSpaceToRetain`. Lower values speed up commits among many scattered free
  // pages, but LMDB then overlooks free room, and the file grows with each backlog.
} as const;

export async function openFolder<Tables>(plan: FolderPlan<Tables>): Promise<Folder<Tables>> {
  const { lmdb, path } = plan;
  const root = openRoot(plan);
  const context: TableContext = { draft: undefined, compareKeys: lmdb.compareKeys };
  const all: AnyTable[] = [];
  let tables: Tables;
  let room: Room;
  try {
    if (readerIds(root).includes(process.pid)) await checkProcessId(lmdb, () => openRoot(plan));
    tables = plan.tables(root, <V, K extends Lmdb.Key>(name?: string, options: TableOptions = {}) => {
      const stored = name === undefined ? root : root.openDB(name, { ...options });
      const table = new Table(name, options, stored as Lmdb.Database<V, K>, context);
      all.push(table);
      return table;
    });
    room = new Room(path, () => usageOf(all));
  } catch (error) {
    // Report the first error, also if closing fails.
    await root.close().catch(() => undefined);
    throw error instanceof IsthmusError ? error : plan.unusable(messageOf(error), error);
  }
  syncFolder(path);
  const writer = await startThread(path, OPTIONS, all).catch((error: unknown) => {
    const [reason] = messageOf(error).split('\n');
    process.emitWarning(
      `isthmus: writes to ${show(path)} block the event loop, because no thread can do them: ${reason}`,
    );
    return blockingWriter(root, all);
  });
  const refresh = () => root.resetReadTxn();
  const writes = new WriteLoop(writer, context, refresh);
  let closing: Promise<void> | undefined;
  const transact = (work: () => void) =>
    closing === undefined ? writes.transact(work) : Promise.reject(new Error(`the folder ${show(path)} is closed`));
  return {
    tables,
    refresh,
    makeRoom: (recordSizes) => room.make(recordSizes),
    claimRoom(recordSizes) {
      if (context.draft === undefined) throw new Error('room was claimed outside a transaction');
      room.claim(context.draft, recordSizes);
    },
    readers: () => readerIds(root),
    transact: (work) => room.withClaims(() => transact(work)),
    close() {
      // The thread closes first, because lmdb-js forgets the memory maps of only the thread that closes last.
      closing ??= writes
        .close()
        .then(() => root.close())
        .finally(() => room.close());
      return closing;
    },
  };
}

function usageOf(tables: readonly AnyTable[]): PageUsage {
  const usage = { pageBytes: 0, usedPages: 0 };
  for (const { stored } of tables) {
    const { pageSize, treeBranchPageCount, treeLeafPageCount, overflowPages } = stored.getStats() as Statistics;
    usage.pageBytes = pageSize;
    usage.usedPages += treeBranchPageCount + treeLeafPageCount + overflowPages;
  }
  return usage;
}

function openRoot({ lmdb, path, unusable }: FolderPlan<unknown>): Lmdb.RootDatabase<unknown, string> {
  try {
    return lmdb.open(path, { ...OPTIONS });
  } catch (error) {
    throw unusable(messageOf(error), error);
  }
}
