/** The folder of a store, and its tables. */
import { compareKeys, open, type RootDatabase } from 'lmdb';
import type { DedupSnapshot } from '../../modules/dedup-keys/index.js';
import { checkVersion, messageOf, show } from '../../modules/errors.js';
import {
  CommitFailure,
  type Folder,
  type FolderPlan,
  openFolder,
  preparedFolder,
  type Table,
} from '../../platform/lmdb-folder/index.js';
import { refusal, refuse } from './checks.js';

export interface TopicRow {
  readonly id: number;
  readonly cluster: string;
}

export interface SegmentRow {
  /** A `deleted` segment is no longer in the layout, and its entries are being deleted. */
  readonly state: 'open' | 'sealed' | 'deleted';
  /** Number of entries that were ever written to the segment. The next entry gets this number as its id. */
  readonly entries: number;
}

/** The stored form of a cursor record, which says how far a segment was replicated. */
export interface CursorRow {
  readonly session: number;
}

/** How far a subscription has acknowledged a segment. This is the stored form of `SegmentProgress`. */
export interface SubscriptionRow {
  readonly place: number;
  readonly ackSets: readonly (readonly [entryId: number, words: readonly string[]])[];
}

/** The LMDB tables. If a key is a list, its first element is the topic id. */
export interface Tables {
  readonly topics: Table<TopicRow, string>;
  /** The layout of each topic in Pulsar's JSON format, by topic id. */
  readonly layouts: Table<string, number>;
  /** The state of each segment, by topic id and segment id. */
  readonly segments: Table<SegmentRow, [number, number]>;
  /** The dedup state, with one row per topic, segment and producer. */
  readonly windows: Table<DedupSnapshot, [number, number, string]>;
  /** How far each segment was replicated, by topic id, remote cluster and source segment id. */
  readonly cursors: Table<CursorRow, [number, string, number]>;
  /** The id of the last entry that a replicator has acknowledged, by topic id, remote cluster and segment id. */
  readonly acknowledged: Table<number, [number, string, number]>;
  /** The acknowledgements of consumer subscriptions, keyed by topic id, subscription name and segment id. */
  readonly subscriptions: Table<SubscriptionRow, [number, string, number]>;
  /** The bytes of each entry. The function `entryKey` returns the key of an entry. */
  readonly entries: Table<Uint8Array, Uint8Array>;
}

/** The version of the table format. A folder with another version is refused, and never converted. */
const FORMAT = 1;

/**
 * The LMDB folders that are open in this process. A folder must not be opened twice, because the second store instance would
 * neither notice the changes of the first nor respect its locks.
 */
const openFolders = new Set<string>();

/** Thrown if the store accepts no more writes. Nothing of the refused write was stored. */
export class StoreStopped extends Error {}

export class Environment {
  private closed = false;
  private isClosing = false;
  /** Set after a failed commit, because the state on disk is unknown then. */
  private stopped: StoreStopped | undefined;
  private lastWrite: Promise<unknown> = Promise.resolve();

  private constructor(
    readonly folder: string,
    private readonly opened: Folder<Tables>,
  ) {}

  /**
   * Opens the environment in a folder, and creates the folder if needed. Rejects with `invalidArgument` if this process has the
   * folder open already, or if the folder contains data that this version cannot read.
   */
  static async open(path: string): Promise<Environment> {
    const folder = preparedFolder(path);
    if (openFolders.has(folder)) refuse('store', folder, 'this process has it open already; share that store');
    openFolders.add(folder);
    try {
      const opened = await openStoreFolder(folder, (root, table): Tables => {
        checkFormat(folder, root);
        return {
          topics: table('topics', { encoding: 'json' }),
          layouts: table('layouts', { encoding: 'string' }),
          segments: table('segments', { encoding: 'json' }),
          windows: table('windows', { encoding: 'json' }),
          cursors: table('cursors', { encoding: 'json' }),
          acknowledged: table('acknowledged', { encoding: 'json' }),
          subscriptions: table('subscriptions', { encoding: 'json' }),
          entries: table('entries', { encoding: 'binary', keyEncoding: 'binary' }),
        };
      });
      return new Environment(folder, opened);
    } catch (error) {
      openFolders.delete(folder);
      throw error;
    }
  }

  /** The LMDB tables. Throws if the store is closed. */
  get tables(): Tables {
    if (this.closed) throw new Error(`the store ${show(this.folder)} is closed`);
    return this.opened.tables;
  }

  /** Runs work in one transaction, as `Folder.transact` does: the work may run again, and many transactions share one sync. */
  async transact<T>(work: (tables: Tables) => T): Promise<T> {
    if (this.isClosing) throw this.stopped ?? new StoreStopped(`the store ${this.folder} is closed`);
    let result: T | undefined;
    const writing = this.opened.transact(() => {
      if (this.stopped !== undefined) throw this.stopped;
      result = work(this.tables);
    });
    this.lastWrite = writing.catch((cause: unknown) => {
      const reason = `the store accepts no more writes until it is opened again: ${messageOf(cause)}`;
      if (cause instanceof CommitFailure) this.stopped ??= new StoreStopped(reason, { cause });
    });
    await writing;
    return result as T;
  }

  /** Refuses new writes, and closes the folder after those that were submitted. */
  async close(): Promise<void> {
    this.isClosing = true;
    await this.lastWrite;
    this.closed = true;
    await this.opened.close();
    openFolders.delete(this.folder);
  }
}

/** Rejects with `invalidArgument` if LMDB cannot open the folder. */
export function openStoreFolder<T>(path: string, tables: FolderPlan<T>['tables']): Promise<Folder<T>> {
  const unusable = (reason: string, cause: unknown) =>
    refusal('store', path, `LMDB cannot open it: ${reason}`, { cause });
  return openFolder({ lmdb: { open, compareKeys }, path, unusable, tables });
}

function checkFormat(folder: string, root: RootDatabase<unknown, string>): void {
  // Get the names of all tables, which LMDB stores as keys of its root table.
  const names = [...root.getKeys()];
  const strange = names.find((name) => name !== 'meta');
  const isNew = names.length === 0;
  if (!isNew && !names.includes('meta'))
    refuse('store', folder, `it contains ${show(strange)}, so it is not a store of isthmus`);
  const meta = root.openDB<number, string>('meta', { encoding: 'json' });
  const format = meta.get('format');
  if (format === FORMAT) return;
  if (Number.isSafeInteger(format)) checkVersion(`the store ${show(folder)}`, format, FORMAT, 'invalidArgument');
  // Treat a store with no format version and no data tables as new: its creation may have been interrupted.
  if (format !== undefined || strange !== undefined) {
    refuse('store', folder, `it is of format ${show(format)}, and this version reads format ${FORMAT}`);
  }
  meta.putSync('format', FORMAT);
}
