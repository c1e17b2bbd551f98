/** A topic and a store with limits, and the loop between them. The services note what the loop asks of them. */
import { forwardTopic, type ShardStatus, type SpanOffer, type TopicShard } from 'isthmus/forwarding';
import { seededRandom } from 'isthmus/testing';
import { evenCuts, hashOf, type Log, type Row, shardOf, stageOf } from '../stage.js';

export const CHECK_EVERY_MS = 5_000;
export const LARGEST_RECORD = 2_000;
/** A few keys have most of the bytes, so the number of records in an offer says little about its size. */
export const bytesOf = (rows: Iterable<Row>) =>
  Array.from(rows).reduce((sum, { key }) => sum + (key % 5 === 0 ? LARGEST_RECORD : 100), 0);

/** Runs before a transaction, and may wait or throw. */
type StoreTrouble = (segmentId: number, offers: readonly SpanOffer<Row>[]) => Promise<void> | void;

export class Services {
  readonly random;
  readonly stage;
  readonly limits;
  /** The optional calls and fields that this host gives. */
  readonly has;
  storeTrouble: StoreTrouble | undefined;
  /** Runs before a read, and may wait or throw. */
  readTrouble: ((log: Log) => Promise<void> | undefined) | undefined;
  onStatus: () => void = () => undefined;

  status: readonly ShardStatus[] = [];
  readonly cursors = new Map<string, bigint>();
  readonly peaks = { writeBytes: 0, heldBytes: 0 };
  /** The number of reads that have gone back in their log. */
  rereads = 0;
  rejection: unknown;
  /** For each shard: the rows that the loop has read, and must still hold. */
  private readonly unstored = new Map<string, Set<Row>>();
  private readonly readTo = new Map<string, number>();
  private signal = { aborted: false };

  constructor(seed: number) {
    this.random = seededRandom(seed);
    const shards = this.pick([1, 2, 4, 8, 16]);
    const from = this.random() < 0.6 ? evenCuts(shards) : shards;
    const to = this.random() < 0.6 ? evenCuts(this.pick([1, 2, 4])) : this.pick([2, 3, 4]);
    this.stage = stageOf(from, to);
    this.limits = {
      maxJoinedBytes: 4_000 + this.below(16_000),
      // Each read has room for a record, also after one more shard is listed.
      maxBytesInFlight: (shards + 1) * (2 * LARGEST_RECORD + this.below(20_000)),
    };
    this.has = {
      saveCursor: this.random() < 0.4,
      firstPosition: this.random() < 0.6,
      lastPosition: this.random() < 0.7,
      recordBytes: seed % 2 === 0,
    };
  }

  below(count: number): number {
    return Math.floor(this.random() * count);
  }

  pick<Value>(values: readonly Value[]): Value {
    return values[this.below(values.length)] as Value;
  }

  segmentOf(key: number): number {
    const { partitions, data } = this.stage.store;
    const hash = hashOf({ key });
    return partitions ? hash % partitions : (data.segments.find(({ range }) => hash <= range.end)?.segmentId as number);
  }

  crash(): void {
    this.signal.aborted = true;
    this.status = [];
    this.forgetReads();
  }

  /** Call it when the loop may give up its reads, which cannot be seen from outside. */
  forgetReads(): void {
    this.unstored.clear();
  }

  start(): void {
    const { store, topic, time, onError } = this.stage;
    const signal = { aborted: false };
    this.signal = signal;
    const destination = {
      hashOf,
      positionOf: store.positionOf,
      layout: () => store.layout(),
      storeSpans: this.storeSpans.bind(this),
    };
    const onStatus = (status: readonly ShardStatus[]) => {
      this.status = status;
      this.onStatus();
    };
    const options = { ...this.limits, checkEveryMs: CHECK_EVERY_MS, wait: time.wait, signal, onError, onStatus };
    forwardTopic(() => topic.logs.map((log) => this.shardOf(log, signal)), destination, options).catch((error) => {
      this.rejection = error;
    });
  }

  private shardOf(log: Log, signal: { aborted: boolean }): TopicShard<Row> {
    const { lastPosition, ...shard } = shardOf(log);
    return {
      ...shard,
      cursor: this.cursors.get(log.source) ?? { startAfter: -1 },
      read: (after, maxBytes) => this.read(log, Number(after), maxBytes, signal),
      ...(this.has.lastPosition && { lastPosition }),
      ...(this.has.firstPosition && { firstPosition: async () => log.first }),
      ...(this.has.saveCursor && { saveCursor: (at: bigint) => this.cursors.set(log.source, at) }),
    };
  }

  private async read(log: Log, after: number, maxBytes: number, signal: { aborted: boolean }) {
    const isIdle = after + 1 === log.rows.length;
    await this.stage.time.wait(isIdle ? 1_000 : this.below(20));
    await this.readTrouble?.(log);
    if (after + 1 < log.first) return 'trimmed';
    const records: Row[] = [];
    let bytes = 0;
    for (const row of log.rows.slice(after + 1)) {
      if (records.length > 0 && bytes + bytesOf([row]) > maxBytes) break;
      records.push(row);
      bytes += bytesOf([row]);
    }
    if (!signal.aborted && records.length > 0) this.noteRead(log.source, after, records);
    const recordBytes = this.has.recordBytes ? records.map((row) => bytesOf([row])) : undefined;
    return { records, bytes, recordBytes, ended: log.isSealed && after + 1 + records.length === log.rows.length };
  }

  private noteRead(source: string, after: number, records: readonly Row[]): void {
    // Some records of a repeated read are already stored, and are never offered again.
    const readTo = this.readTo.get(source) ?? -1;
    if (after < readTo) this.rereads++;
    this.readTo.set(source, Math.max(readTo, after + records.length));
    const fresh = records.filter(({ position }) => position > readTo);
    this.unstored.set(source, new Set([...(this.unstored.get(source) ?? []), ...fresh]));
    const held = Array.from(this.unstored.values(), bytesOf).reduce((sum, bytes) => sum + bytes);
    this.peaks.heldBytes = Math.max(this.peaks.heldBytes, held);
  }

  private async storeSpans(segmentId: number, offers: readonly SpanOffer<Row>[], sources: readonly string[]) {
    const bytes = bytesOf(offers.flatMap(({ records }) => records));
    this.peaks.writeBytes = Math.max(this.peaks.writeBytes, bytes);
    await this.stage.time.wait(10 + this.below(20));
    try {
      if (bytes > this.limits.maxJoinedBytes + LARGEST_RECORD) throw new Error('the write is too large');
      await this.storeTrouble?.(segmentId, offers);
    } catch (error) {
      this.forgetReads();
      throw error;
    }
    for (const { source, records } of offers) for (const row of records) this.unstored.get(source)?.delete(row);
    return this.stage.store.write(segmentId, offers, sources);
  }
}
