/** Topics whose records are kept until every replication link has sent them. */
import { IsthmusError, show } from '../../modules/errors.js';
import { Notifier, systemClock } from '../../platform/index.js';
import type { Slab, SlabLimits, SourceRecord } from '../machine/index.js';
import type { ParentTopic, ParentTopics, PartitionBacklog, RecordPlace, StartMode } from '../ports/index.js';
import type { Tables } from './tables.js';

/** A record to store. Texts are stored as UTF-8. */
export interface TopicRecord {
  /** Records with the same key are sent in order. If this is absent or empty, the record has no key. */
  readonly key?: string | Uint8Array;
  readonly payload: string | Uint8Array;
}

/** Throws `invalidArgument` unless key and payload are text or bytes. The error shows neither, because it can reach a log. */
export function checkRecord({ key = '', payload }: TopicRecord): void {
  for (const [name, value] of Object.entries({ key, payload })) {
    if (typeof value === 'string' || value instanceof Uint8Array) continue;
    throw new IsthmusError('invalidArgument', `a ${name} of type ${typeof value}: it must be text or a Uint8Array`);
  }
}

interface StoredTopic extends ParentTopic {
  readonly partitions: number;
}

interface Append {
  readonly log: string;
  readonly records: readonly Omit<SourceRecord, 'offset'>[];
  /** Other values that are stored in the same commit. */
  readonly values: ReadonlyMap<string, unknown>;
  readonly resolve: (firstOffset: number) => void;
  readonly reject: (error: unknown) => void;
}

/** The most appends that are stored in one commit. */
const MOST_APPENDS = 4_096;
const NO_VALUES: ReadonlyMap<string, unknown> = new Map();

const topicKey = (topic: string) => `topic/${topic}`;
const logKey = (topic: string, partition: number) => `${topic}/${partition}`;
/** Database keys under which a partition's next offset and its oldest retained offset are stored. */
const nextKey = (log: string) => `next/${log}`;
const firstKey = (log: string) => `first/${log}`;
/** Offsets have 16 digits, so that records are sorted by offset. */
const recordKey = (log: string, offset: number) => `record/${log}/${String(offset).padStart(16, '0')}`;

/** The topics in the folder of a `SenderStore`. A record is kept until every replication link has sent it. */
export class StoredTopics implements ParentTopics {
  private waiting: Append[] = [];
  private committing: Promise<void> | undefined;
  private readonly appended = new Notifier();

  constructor(private readonly tables: Tables) {}

  async create(name: string, partitions = 1): Promise<void> {
    if (this.topic(name) !== undefined) return;
    const counts = { retentionMs: 0, children: 0, remoteChildren: 0 };
    const topic: StoredTopic = { name, id: '', createdAt: 0, ...counts, isChild: false, partitions };
    await this.tables.write(new Map([[topicKey(name), topic]]));
  }

  /** Resolves with the offset of the record once it is stored. Records are stored in the order of the calls. */
  append(topic: string, partition: number, record: TopicRecord): Promise<number> {
    return this.appendAll(topic, partition, [record], NO_VALUES);
  }

  /** Stores all records and `values`, or nothing. Resolves with the offset of the first record. @internal */
  appendAll(
    topic: string,
    partition: number,
    given: readonly TopicRecord[],
    values: ReadonlyMap<string, unknown>,
  ): Promise<number> {
    if (partition < 0 || !(partition < (this.topic(topic)?.partitions ?? 0))) {
      throw new IsthmusError('invalidArgument', `partition ${show(partition)}: topic ${show(topic)} does not have it`);
    }
    // Copy the bytes, so that the caller may use its buffers again.
    const storedAtMs = Date.now();
    const records = given.map(({ key = '', payload }) => ({
      key: Buffer.from(key),
      payload: Buffer.from(payload),
      storedAtMs,
    }));
    return new Promise((resolve, reject) => {
      this.waiting.push({ log: logKey(topic, partition), records, values, resolve, reject });
      this.committing ??= this.commit();
    });
  }

  async describe(name: string): Promise<ParentTopic | undefined> {
    return this.topic(name);
  }

  async startOffsets(name: string, from: StartMode): Promise<readonly number[]> {
    const partitions = Array.from({ length: this.topic(name)?.partitions ?? 0 }, (_, partition) => partition);
    return partitions.map((partition) => this.offset(from === 'latest' ? nextKey : firstKey, logKey(name, partition)));
  }

  async read(
    { parent, partition, offset }: RecordPlace,
    { maxRecords, maxBytes }: SlabLimits,
    waitMs: number,
    signal: AbortSignal,
  ): Promise<Slab> {
    signal.throwIfAborted();
    const log = logKey(parent, partition);
    if (this.offset(nextKey, log) <= offset) await this.wait(log, offset, waitMs, signal);
    const first = this.offset(firstKey, log);
    const start = Math.max(offset, first);
    const records: SourceRecord[] = [];
    let bytes = 0;
    for (let at = start; at < this.offset(nextKey, log) && records.length < maxRecords; at++) {
      const record = this.tables.get(recordKey(log, at)) as Omit<SourceRecord, 'offset'>;
      bytes += record.key.length + record.payload.length;
      if (records.length > 0 && bytes > maxBytes) break;
      records.push({ ...record, offset: at });
    }
    const lost = offset < first ? { lost: { from: offset, to: first - 1 } } : {};
    return { records, nextOffset: start + records.length, ...lost };
  }

  /** The offset of the oldest record that is kept. @internal */
  first(topic: string, partition: number): number {
    return this.offset(firstKey, logKey(topic, partition));
  }

  next(topic: string, partition: number): number {
    return this.offset(nextKey, logKey(topic, partition));
  }

  count(topic: string, partition: number, offset: number): number {
    const log = logKey(topic, partition);
    return Math.max(0, this.offset(nextKey, log) - Math.max(offset, this.offset(firstKey, log)));
  }

  async backlog(parent: string, partition: number, offset: number): Promise<PartitionBacklog> {
    const log = logKey(parent, partition);
    const records = this.count(parent, partition, offset);
    if (records === 0) return { records };
    const start = Math.max(offset, this.offset(firstKey, log));
    return { records, oldestStoredMs: (this.tables.get(recordKey(log, start)) as SourceRecord).storedAtMs };
  }

  /** Returns the changes that remove all records before an offset. */
  trimmed(topic: string, partition: number, before: number): Map<string, unknown> {
    const log = logKey(topic, partition);
    const changes = new Map<string, unknown>();
    for (let at = this.offset(firstKey, log); at < before; at++) changes.set(recordKey(log, at), undefined);
    return changes.size === 0 ? changes : changes.set(firstKey(log), before);
  }

  async flushed(): Promise<void> {
    await this.committing;
  }

  private topic(name: string): StoredTopic | undefined {
    return this.tables.get(topicKey(name)) as StoredTopic | undefined;
  }

  private offset(key: (log: string) => string, log: string): number {
    return (this.tables.get(key(log)) as number | undefined) ?? 0;
  }

  private async commit(): Promise<void> {
    // Wait, so that records that are appended in the same turn of the event loop join this commit.
    await undefined;
    while (this.waiting.length > 0) {
      const appends = this.waiting.splice(0, MOST_APPENDS);
      const changes = new Map<string, unknown>();
      const offsets = appends.map(({ log, records, values }) => {
        const offset = (changes.get(nextKey(log)) as number | undefined) ?? this.offset(nextKey, log);
        for (const [at, record] of records.entries()) changes.set(recordKey(log, offset + at), record);
        for (const [key, value] of values) changes.set(key, value);
        changes.set(nextKey(log), offset + records.length);
        return offset;
      });
      const sizes = appends.flatMap(({ records }) => records.map(({ key, payload }) => key.length + payload.length));
      try {
        await this.tables.write(changes, sizes);
        for (const [at, { resolve }] of appends.entries()) resolve(offsets[at] ?? 0);
        this.appended.wake();
      } catch (error) {
        for (const { reject } of appends) reject(error);
      }
    }
    this.committing = undefined;
  }

  /** Waits until the log has a record at this offset, at most `waitMs`. Rejects when the signal aborts. */
  private async wait(log: string, offset: number, waitMs: number, signal: AbortSignal): Promise<void> {
    const endMs = systemClock.now() + waitMs;
    while (this.offset(nextKey, log) <= offset && systemClock.now() < endMs) {
      await this.appended.changedWithin(systemClock, endMs - systemClock.now(), signal);
    }
  }
}
