/**
 * One LMDB environment in a folder, and its tables. The LMDB option `overlappingSync` is off. Otherwise, a replicator could
 * read and send entries before they are safe on disk.
 */
import { type Database, open, type RootDatabase } from 'lmdb';
import type { DedupSnapshot } from '../../core/dedup/index.js';
import { checkVersion, messageOf, show } from '../../core/errors.js';
import { preparedFolder, syncFolder } from '../../platform/index.js';
import { refuse } from './checks.js';
import { transact } from './transact.js';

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
  readonly topics: Database<TopicRow, string>;
  /** The layout of each topic in Pulsar's JSON format, by topic id. */
  readonly layouts: Database<string, number>;
  /** The state of each segment, by topic id and segment id. */
  readonly segments: Database<SegmentRow, [number, number]>;
  /** The dedup state, with one row per topic, segment and producer. */
  readonly windows: Database<DedupSnapshot, [number, number, string]>;
  /** How far each segment was replicated, by topic id, remote cluster and source segment id. */
  readonly cursors: Database<CursorRow, [number, string, number]>;
  /** The id of the last entry that a replicator has acknowledged, by topic id, remote cluster and segment id. */
  readonly acknowledged: Database<number, [number, string, number]>;
  /** The acknowledgements of consumer subscriptions, keyed by topic id, subscription name and segment id. */
  readonly subscriptions: Database<SubscriptionRow, [number, string, number]>;
  /** The bytes of each entry. The function `entryKey` returns the key of an entry. */
  readonly entries: Database<Uint8Array, Uint8Array>;
}

/** The version of the table format. A folder with another version is refused, and never converted. */
const FORMAT = 1;

/**
 * The LMDB folders that are open in this process. A folder must not be opened twice, because the second store instance would
 * neither notice the changes of the first nor respect its locks.
 */
const openFolders = new Set<string>();

export class Environment {
  private closed = false;

  private constructor(
    readonly folder: string,
    private readonly root: RootDatabase<unknown, string>,
    private readonly opened: Tables,
  ) {}

  /**
   * Opens the environment in a folder, and creates the folder if needed. Throws `invalidArgument` if this process has the folder
   * open already, or if the folder contains data that this version cannot read.
   */
  static open(path: string): Environment {
    const folder = preparedFolder(path);
    if (openFolders.has(folder)) refuse('store', folder, 'this process has it open already; share that store');
    const root = openRoot(folder);
    try {
      checkFormat(folder, root);
      const tables = openTables(root);
      syncFolder(folder);
      openFolders.add(folder);
      return new Environment(folder, root, tables);
    } catch (error) {
      // If closing the environment fails too, ignore that error, so that the first one is reported.
      root.close().catch(() => {});
      throw error;
    }
  }

  /** The LMDB tables. Throws if the store is closed. */
  get tables(): Tables {
    if (this.closed) throw new Error(`the store ${show(this.folder)} is closed`);
    return this.opened;
  }

  /**
   * Runs work in one transaction over all tables, and resolves once it is on disk. If the work throws, nothing is stored, and the
   * promise rejects with that error.
   */
  async transaction(work: (tables: Tables) => void): Promise<void> {
    const { tables } = this;
    try {
      await transact(this.root, () => work(tables));
    } catch (error) {
      throw await withReason(error);
    }
  }

  async close(): Promise<void> {
    if (this.closed) return;
    this.closed = true;
    await this.root.close();
    openFolders.delete(this.folder);
  }
}

/** Throws `invalidArgument` if LMDB cannot open the folder. */
export function openRoot(folder: string): RootDatabase<unknown, string> {
  try {
    return open(folder, {
      // Set this option, because LMDB would otherwise treat a folder with a dot in its name as a file.
      noSubdir: false,
      overlappingSync: false,
      // If lmdb-js batched writes automatically, a failed commit would end the process with an unhandled rejection.
      eventTurnBatching: false,
      encoding: 'json',
    });
  } catch (error) {
    refuse('store', folder, `LMDB cannot open it: ${messageOf(error)}`, { cause: error });
  }
}

/** True if the LMDB commit itself failed, leaving the state on disk unknown. False if the transaction's callback threw. */
export function isCommitFailure(error: unknown): boolean {
  return error instanceof Error && 'commitError' in error;
}

/**
 * Returns an error with the reason of a failed commit. lmdb-js reports the reason only by rejecting a promise. Without a handler,
 * this rejection would end the process.
 */
export async function withReason(error: unknown): Promise<unknown> {
  if (!isCommitFailure(error)) return error;
  const { commitError } = error as { commitError: Promise<unknown> };
  const reason = await commitError.then(
    () => error,
    (cause: unknown) => cause,
  );
  return Object.assign(new Error(`the commit failed: ${messageOf(reason)}`, { cause: reason }), { commitError });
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

function openTables(root: RootDatabase<unknown, string>): Tables {
  return {
    topics: root.openDB('topics', { encoding: 'json' }),
    layouts: root.openDB('layouts', { encoding: 'string' }),
    segments: root.openDB('segments', { encoding: 'json' }),
    windows: root.openDB('windows', { encoding: 'json' }),
    cursors: root.openDB('cursors', { encoding: 'json' }),
    acknowledged: root.openDB('acknowledged', { encoding: 'json' }),
    subscriptions: root.openDB('subscriptions', { encoding: 'json' }),
    entries: root.openDB('entries', { encoding: 'binary', keyEncoding: 'binary' }),
  };
}
