/** One topic of a `MemoryBroker`. */
import { comparePositions, type SourcePosition } from '../../../modules/dedup-keys/index.js';
import { createLayout, type Layout } from '../../../modules/layout/index.js';
import { nextPosition, type StoredBatch } from '../../send-queue/index.js';
import type { Now } from '../options.js';
import type { ReadLimit, SegmentRead, TopicFacts, TopicWrites } from '../store.js';
import { type MemoryBatch, stampOf } from './format.js';

export class TopicInMemory implements TopicWrites<MemoryBatch> {
  #facts: TopicFacts = { exists: false, generation: 0 };
  /** A log is replaced and never changed, so a draft can share it. */
  #logs = new Map<number, readonly StoredBatch<MemoryBatch>[]>();
  #records = new Map<string, string>();

  constructor(private readonly now: Now) {}

  /** Undefined if the topic does not exist. */
  get layout(): Layout | undefined {
    return this.#facts.layout;
  }

  /** Returns a copy for a transaction to change. */
  draft(): TopicInMemory {
    const draft = new TopicInMemory(this.now);
    draft.#facts = this.#facts;
    draft.#logs = new Map(this.#logs);
    draft.#records = new Map(this.#records);
    return draft;
  }

  logOf(segmentId: number): readonly StoredBatch<MemoryBatch>[] {
    return this.#logs.get(segmentId) ?? [];
  }

  add(segmentId: number, batches: readonly MemoryBatch[], isCopy: boolean): void {
    const log = [...this.logOf(segmentId)];
    for (const data of batches) {
      log.push({ position: nextPosition(log.at(-1)?.position, this.now()), data, isCopy, stamp: stampOf(data) });
    }
    this.#logs.set(segmentId, log);
  }

  async facts(): Promise<TopicFacts> {
    return this.#facts;
  }

  async read(
    segmentId: number,
    after: SourcePosition | undefined,
    limit: ReadLimit,
  ): Promise<SegmentRead<MemoryBatch>> {
    const log = this.logOf(segmentId);
    const start =
      after === undefined ? 0 : log.findLastIndex(({ position }) => comparePositions(position, after) <= 0) + 1;
    return { batches: log.slice(start, start + limit.maxBatches), deletedUpTo: undefined };
  }

  async append(segmentId: number, batches: readonly MemoryBatch[]): Promise<void> {
    this.add(segmentId, batches, true);
  }

  async get(key: string): Promise<string | undefined> {
    return this.#records.get(key);
  }

  async put(key: string, text: string): Promise<void> {
    this.#records.set(key, text);
  }

  async remove(key: string): Promise<void> {
    this.#records.delete(key);
  }

  async keys(prefix: string): Promise<string[]> {
    return [...this.#records.keys()].filter((key) => key.startsWith(prefix));
  }

  async createTopic(generation: number, layout: Layout | undefined): Promise<void> {
    this.#facts = { exists: true, generation, layout: layout ?? createLayout({ buckets: 1, nowMs: this.now() }) };
  }

  async saveLayout(layout: Layout): Promise<void> {
    this.#facts = { ...this.#facts, layout };
  }

  async deleteSegment(segmentId: number): Promise<void> {
    this.#logs.delete(segmentId);
  }
}
