/** A table of a folder. In a transaction, it collects changes in memory, and its reads see them. */
import type { Database, Key } from 'lmdb';

export interface TableOptions {
  /** Default: MessagePack. */
  readonly encoding?: 'json' | 'string' | 'binary';
  readonly keyEncoding?: 'binary';
}

/** The keys from `start` on and before `end`, in ascending order. */
export interface KeyRange {
  readonly start?: Key;
  readonly end?: Key;
  readonly limit?: number;
}

/** A key with its value. In a change, the value undefined removes the key. */
export interface Row<V, K> {
  readonly key: K;
  readonly value: V;
}

/** The changes of one transaction: for each table, its changed rows by the text of their key. */
export class Draft {
  readonly tables = new Map<object, Map<string, Row<unknown, Key>>>();
  /** The size of the binary values. */
  bytes = 0;
  private undo: (() => void)[] = [];

  set(table: object, id: string, row: Row<unknown, Key>): void {
    const rows = this.tables.get(table) ?? new Map<string, Row<unknown, Key>>();
    const before = rows.get(id);
    this.tables.set(table, rows.set(id, row));
    this.undo.push(() => (before === undefined ? rows.delete(id) : rows.set(id, before)));
    if (row.value instanceof Uint8Array) this.bytes += row.value.length;
  }

  /** Runs work, and takes its changes back if it throws. */
  attempt(work: () => void): void {
    this.undo = [];
    try {
      work();
    } catch (error) {
      for (const undo of this.undo.reverse()) undo();
      throw error;
    }
  }
}

/** The state that the tables of one folder share. */
export interface TableContext {
  /** Set while the work of a transaction runs. */
  draft: Draft | undefined;
  readonly compareKeys: (a: Key, b: Key) => number;
}

export class Table<V, K extends Key> {
  /** `name` is undefined for the root table. */
  constructor(
    readonly name: string | undefined,
    readonly options: TableOptions,
    readonly stored: Database<V, K>,
    private readonly context: TableContext,
  ) {}

  get(key: K): V | undefined {
    const changed = this.changes()?.get(idOf(key));
    return changed === undefined ? this.stored.get(key) : changed.value;
  }

  getRange(range: KeyRange): Iterable<Row<V, K>> {
    return this.withChanges(
      range,
      (wider) => this.stored.getRange(wider),
      ({ key }) => key,
      (row) => row,
    );
  }

  getKeys(range: KeyRange): Iterable<K> {
    return this.withChanges(
      range,
      // lmdb-js changes the object that it gets.
      (wider) => this.stored.getKeys({ ...wider }),
      (key) => key,
      ({ key }) => key,
    );
  }

  /** Needs a transaction. The key and the value must not change until its work has returned. */
  put(key: K, value: V | undefined): void {
    const { draft } = this.context;
    if (draft === undefined) throw new Error('a table was changed outside a transaction');
    draft.set(this, idOf(key), { key, value });
  }

  remove(key: K): void {
    this.put(key, undefined);
  }

  private changes(): ReadonlyMap<string, Row<V | undefined, K>> | undefined {
    return this.context.draft?.tables.get(this) as Map<string, Row<V | undefined, K>> | undefined;
  }

  private withChanges<Item>(
    range: KeyRange,
    read: (range: KeyRange) => Iterable<Item>,
    keyOf: (item: Item) => K,
    itemOf: (row: Row<V, K>) => Item,
  ): Iterable<Item> {
    const changes = this.changes();
    if (changes === undefined) return read(range);
    const { start, end, limit } = range;
    const isInside = ({ key }: { key: K }) =>
      (start === undefined || this.compare(key, start) >= 0) && (end === undefined || this.compare(key, end) < 0);
    const changed = [...changes.values()].filter(isInside);
    // Each change may hide a stored row.
    const stored = [...read(limit === undefined ? range : { ...range, limit: limit + changed.length })];
    return [
      ...stored.filter((item) => !changes.has(idOf(keyOf(item)))),
      ...changed.flatMap(({ key, value }) => (value === undefined ? [] : [itemOf({ key, value })])),
    ]
      .sort((a, b) => this.compare(keyOf(a), keyOf(b)))
      .slice(0, limit);
  }

  private compare(a: Key, b: Key): number {
    return a instanceof Uint8Array && b instanceof Uint8Array ? Buffer.compare(a, b) : this.context.compareKeys(a, b);
  }
}

/** A binary key becomes one character for each byte. */
function idOf(key: Key): string {
  if (!(key instanceof Uint8Array)) return JSON.stringify(key);
  return (Buffer.isBuffer(key) ? key : Buffer.from(key)).toString('latin1');
}

export type AnyTable = Table<unknown, Key>;
