import type { ReadLimits } from './entry-source.js';

/** An entry of a log. */
export interface LogEntry {
  /** The number of the entry in its log. isthmus counts from 0, without gaps. */
  readonly index: number;
  readonly bytes: Uint8Array;
}

/** The writes of one transaction. Each list may be empty. No key appears twice, and no log is both extended and trimmed. */
export interface StorageChange {
  /** Records to insert or replace. */
  readonly puts: readonly { readonly key: string; readonly value: string }[];
  /** The keys of records to delete. */
  readonly deletes: readonly string[];
  /** Entries to add to logs. A log exists as soon as it has an entry. */
  readonly appends: readonly (LogEntry & { readonly log: string })[];
  /** Deletes the entries of a log whose index is lower than `before`. */
  readonly trims: readonly { readonly log: string; readonly before: number }[];
}

/**
 * The storage of one cluster: text records by key, and logs of binary entries. `openBroker` builds topics on it. Keys and log
 * names are case-sensitive ASCII of at most 1,500 characters. Every read must see each update that has resolved, in any process.
 * Any method may reject.
 *
 * Values are JSON; the largest is a layout, with about 300 bytes for each segment. Indexes are integers below 2^53, and an emptied
 * log can start at 0 again. The largest calls are a `get` of 500 keys, a trim of 10,000 entries, and an `update` with about 1,000
 * entries and 4 MiB. One large `send` of a producer can add its own size to that.
 */
export interface BrokerStorage {
  /**
   * Needed if the database limits a transaction. No call then has more than `maxOperations` keys, and no change has more writes or
   * more than `maxBytes` of keys, values and entries. Each appended or trimmed entry counts as one write. At least 16 and 65,536.
   * For etcd, give 128 and 1,400,000.
   */
  readonly updateLimits?: { readonly maxOperations: number; readonly maxBytes: number };
  /** Set this if `update` starts again after a conflict. Busy writers then pause briefly, so that other processes get a turn. */
  readonly isOptimistic?: boolean;
  /** Returns the value of each key, in the order of the keys; undefined for a key without a record. */
  get(keys: readonly string[]): Promise<readonly (string | undefined)[]>;
  /**
   * Returns the entries of a log from the index `from` on, in ascending order, and at most `maxEntries`. `maxBytes` is a hint: the
   * result may end at the first entry that exceeds it. Does not wait for entries.
   */
  read(log: string, from: number, limits: ReadLimits): Promise<readonly LogEntry[]>;
  /**
   * One transaction: locks the keys, also those without a record, gives their values to `decide`, and writes the returned change
   * completely or not at all. Resolves when the change survives a crash. If it rejects, the change may be stored or not.
   * `decide` never throws. It changes only locked keys, and logs whose name is a locked key.
   *
   * A storage without locks may call `decide` again after a conflict. The update must end within a time limit, because
   * the next update of these keys waits for it. Keys that start with `lease/` should not wait for a connection behind others.
   */
  update(keys: readonly string[], decide: (values: readonly (string | undefined)[]) => StorageChange): Promise<void>;
  /**
   * Calls `wake` with the key of each record that another process changes, until the storage is closed. Calls may be late, lost or
   * needless, because isthmus also polls. Without this method, it polls more often.
   */
  watch?(wake: (key: string) => void): void;
}
