/** Typed reads, transactions and waits on a storage. */
import { IsthmusError, show } from '../../../modules/errors.js';
import type { BrokerStorage, Clock, StorageChange } from '../../ports/index.js';
import { CHANGES, isLeaseKey, type Key } from './format.js';
import { checkChange, checkKeys, type Limits, limitsOf } from './limits.js';
import { checkCount, SharedReads } from './shared-reads.js';
import { TransactionTurns } from './transaction-turns.js';
import { Wakeups } from './wakeups.js';

const NO_CHANGE: StorageChange = { puts: [], deletes: [], appends: [], trims: [] };
const BUSY = { updates: 16, updateMs: 100 };

/** The values of some records. */
export class RecordValues {
  protected readonly texts: Map<string, string | undefined>;

  constructor(keys: readonly string[], values: readonly (string | undefined)[]) {
    checkCount(keys, values);
    this.texts = new Map(keys.map((key, i) => [key, values[i] ?? undefined]));
  }

  text(key: string): string | undefined {
    if (!this.texts.has(key)) throw new Error(`the record ${show(key)} was not requested`);
    return this.texts.get(key);
  }

  get<Value>(key: Key<Value>): Value | undefined {
    const text = this.text(key);
    try {
      return text === undefined ? undefined : (JSON.parse(text) as Value);
    } catch (cause) {
      throw new IsthmusError('invalidState', `the record ${show(key)} is ${show(text)}: expected JSON`, { cause });
    }
  }
}

/** The locked records of a transaction. It collects writes, and reads see them. */
export class Transaction extends RecordValues {
  private readonly changed = new Set<string>();
  private readonly appends: StorageChange['appends'][number][] = [];
  private readonly trims: StorageChange['trims'][number][] = [];

  /** Replaces a record. Undefined deletes it. */
  put<Value>(key: Key<Value>, value: NoInfer<Value> | undefined): void {
    const text = value === undefined ? undefined : JSON.stringify(value);
    if (text === this.text(key)) return;
    this.texts.set(key, text);
    this.changed.add(key);
  }

  append(log: string, index: number, bytes: Uint8Array): void {
    this.appends.push({ log, index, bytes });
  }

  trim(log: string, before: number): void {
    this.trims.push({ log, before });
  }

  change(): StorageChange {
    const records = Array.from(this.changed, (key) => ({ key, value: this.texts.get(key) }));
    return {
      puts: records.flatMap(({ key, value }) => (value === undefined ? [] : [{ key, value }])),
      deletes: records.flatMap(({ key, value }) => (value === undefined ? [key] : [])),
      appends: this.appends,
      trims: this.trims,
    };
  }
}

export class Records {
  readonly limits: Limits;
  /** True if other processes may wait for so many records that they poll `CHANGES` in their place. */
  isLarge = false;
  /** The number of transactions that run or wait, and the time that the last one took. */
  private updates = 0;
  private lastUpdateMs = 0;
  private readonly reads: SharedReads;
  private readonly turns: TransactionTurns;
  private readonly wakeups: Wakeups;
  private announcedAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    readonly storage: BrokerStorage,
    readonly clock: Clock,
    private readonly pollMs: number,
  ) {
    this.limits = limitsOf(storage);
    this.reads = new SharedReads(storage, this.limits.keysPerRead);
    this.turns = new TransactionTurns(clock, storage.isOptimistic === true);
    this.wakeups = new Wakeups(this.reads, clock, pollMs);
    storage.watch?.((key) => this.wakeups.wake(key));
  }

  /** True if transactions queue. Many quick ones do not count, and neither do a few that wait for a lock. */
  get isBusy(): boolean {
    return this.updates > BUSY.updates && this.lastUpdateMs > BUSY.updateMs;
  }

  /** Reads records without locks. Two of them may be from different moments. */
  async read(keys: readonly string[]): Promise<RecordValues> {
    return new RecordValues(keys, await this.reads.get(keys));
  }

  async get<Value>(key: Key<Value>): Promise<Value | undefined> {
    return (await this.read([key])).get(key);
  }

  /**
   * Runs `work` while the keys are locked, and stores its writes. If `work` throws, nothing is stored. It may run again. Rejects
   * with `tooLarge`, and stores nothing, if the transaction exceeds the limits of the storage.
   */
  async update<Result>(keys: readonly string[], work: (transaction: Transaction) => Result): Promise<Result> {
    const distinct = [...new Set(keys)];
    checkKeys(distinct, this.storage);
    let change = NO_CHANGE;
    let outcome = (): Result => {
      throw new IsthmusError('invalidState', 'the storage has finished an update without calling `decide`');
    };
    const decide = (values: readonly (string | undefined)[]) => {
      try {
        const transaction = new Transaction(distinct, values);
        const result = work(transaction);
        outcome = () => result;
        change = checkChange(transaction.change(), this.storage);
      } catch (error) {
        outcome = () => {
          throw error;
        };
        change = NO_CHANGE;
      }
      return change;
    };
    const begunAtMs = this.clock.now();
    this.updates++;
    try {
      await this.turns.run(distinct, () => this.storage.update(distinct, decide));
    } finally {
      this.updates--;
      this.lastUpdateMs = this.clock.now() - begunAtMs;
    }
    const changed = [...change.puts.map((put) => put.key), ...change.deletes];
    for (const key of changed) this.wakeups.wake(key);
    if (this.isLarge && changed.some((key) => key !== CHANGES && !isLeaseKey(key))) this.announce();
    return outcome();
  }

  /** Raises `CHANGES` for the other processes, at most once in each interval of their polls. */
  private announce(): void {
    const nowMs = this.clock.now();
    if (nowMs - this.announcedAtMs < this.pollMs) return;
    this.announcedAtMs = Number.POSITIVE_INFINITY;
    // After a failure, the other processes find the change later, because they also read all records in turn.
    void this.update([CHANGES], (transaction) => transaction.put(CHANGES, (transaction.get(CHANGES) ?? 0) + 1))
      .catch(() => undefined)
      .then(() => {
        this.announcedAtMs = nowMs;
      });
  }

  /** Reads the records again after each change, until `pick` returns a result. Rejects when the signal aborts. */
  async until<Result>(
    keys: readonly string[],
    pick: (values: RecordValues) => Result | undefined,
    signal: AbortSignal,
  ): Promise<Result> {
    for (;;) {
      signal.throwIfAborted();
      // Register before the read, so that a change during the read is noticed.
      const waiter = this.wakeups.register(keys);
      try {
        const texts = await this.reads.get(keys);
        const result = pick(new RecordValues(keys, texts));
        if (result !== undefined) return result;
        await waiter.changed(texts, signal);
      } finally {
        waiter.cancel();
      }
    }
  }
}
