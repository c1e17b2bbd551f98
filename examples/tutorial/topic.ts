/** The rows of one topic on one cluster. Nothing is kept in memory, so a rollback or a failover leaves nothing outdated. */
import { type Layout, parseLayout } from 'isthmus';
import { comparePositions } from 'isthmus/dedup-keys';
import type { DedupSnapshot, SourcePosition, StoredWindow } from 'isthmus/send-queue';
import type { Batch } from './message.js';
import type { Reads, Store, Transaction } from './store.js';

export interface SegmentRow {
  /** The number of its batches. */
  readonly length: number;
  /** A sealed segment takes no more writes, because a split or a merge replaces it. */
  readonly isSealed: boolean;
  /** The time of its last batch. */
  readonly timeMs?: number;
}

export interface LoggedBatch {
  readonly position: SourcePosition;
  readonly batch: Batch;
}

class TopicReader {
  private readonly rows: Reads;

  constructor(rows: Reads) {
    this.rows = rows;
  }

  async read<Row>(key: string): Promise<Row | undefined> {
    const text = await this.rows.get(key);
    return text === undefined ? undefined : JSON.parse(text);
  }

  async layout(): Promise<Layout> {
    return parseLayout(await this.read('layout'));
  }

  async segment(segmentId: number): Promise<SegmentRow> {
    const row = await this.read<SegmentRow>(`segment/${segmentId}/state`);
    if (row === undefined) throw new Error(`there is no segment ${segmentId}`);
    return row;
  }

  /** A position is the time of the write and the index. A failover frees indexes, but the time keeps new positions apart from lost ones. */
  async batch(segmentId: number, index: number): Promise<LoggedBatch> {
    const row = await this.read<Batch & { timeMs?: number }>(`segment/${segmentId}/batch/${index}`);
    if (row === undefined) throw new Error(`segment ${segmentId} has no batch ${index}`);
    const { timeMs = 0, ...batch } = row;
    return { position: { ledgerId: BigInt(timeMs), entryId: BigInt(index) }, batch };
  }

  /** The index of the first batch after a position. After a failover, new batches can have the indexes of lost ones. */
  async indexAfter(segmentId: number, position: SourcePosition | undefined): Promise<number> {
    if (position === undefined) return 0;
    let index = Math.min(Number(position.entryId) + 1, (await this.segment(segmentId)).length);
    while (index > 0 && comparePositions((await this.batch(segmentId, index - 1)).position, position) > 0) index--;
    return index;
  }

  /** There is one dedup window for each segment and producer key. */
  window(segmentId: number, producer: string): Promise<DedupSnapshot | undefined> {
    return this.read(`segment/${segmentId}/window/${producer}`);
  }

  async windows(segmentId: number): Promise<StoredWindow[]> {
    const prefix = `segment/${segmentId}/window/`;
    const windows: StoredWindow[] = [];
    for (const key of await this.rows.keys(prefix)) {
      const snapshot = await this.read<DedupSnapshot>(key);
      if (snapshot !== undefined) windows.push({ segmentId, producer: key.slice(prefix.length), snapshot });
    }
    return windows;
  }
}

export class Topic extends TopicReader {
  readonly cluster: string;
  private readonly store: Store;

  constructor(cluster: string, store: Store) {
    super(store);
    this.cluster = cluster;
    this.store = store;
  }

  /** Within `work`, use only the writer. */
  transaction<Result>(work: (writer: TopicWriter) => Promise<Result>): Promise<Result> {
    return this.store.transaction((transaction) => work(new TopicWriter(transaction)));
  }
}

/** The topic within a transaction. */
export class TopicWriter extends TopicReader {
  private readonly transaction: Transaction;

  constructor(transaction: Transaction) {
    super(transaction);
    this.transaction = transaction;
  }

  write(key: string, row: unknown): Promise<void> {
    return this.transaction.put(key, JSON.stringify(row));
  }

  createSegment(segmentId: number): Promise<void> {
    return this.write(`segment/${segmentId}/state`, { length: 0, isSealed: false });
  }

  async seal(segmentId: number): Promise<void> {
    await this.write(`segment/${segmentId}/state`, { ...(await this.segment(segmentId)), isSealed: true });
  }

  /** Also deletes its batches, its windows, and the progress of its readers. */
  async deleteSegment(segmentId: number): Promise<void> {
    for (const key of await this.transaction.keys(`segment/${segmentId}/`)) await this.transaction.remove(key);
  }

  async append(segmentId: number, batch: Batch): Promise<void> {
    const { length, isSealed, timeMs: lastMs = 0 } = await this.segment(segmentId);
    if (isSealed) throw new Error(`segment ${segmentId} is sealed: try again when it is replaced`);
    // Positions must rise, even if the clock is set back.
    const timeMs = Math.max(Date.now(), lastMs);
    await this.write(`segment/${segmentId}/batch/${length}`, { ...batch, timeMs });
    await this.write(`segment/${segmentId}/state`, { length: length + 1, isSealed, timeMs });
  }

  putWindow({ segmentId, producer, snapshot }: StoredWindow): Promise<void> {
    return this.write(`segment/${segmentId}/window/${producer}`, snapshot);
  }
}
