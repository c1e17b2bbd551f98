/** One topic of a `MemoryBroker`. */
import { comparePositions, type SourcePosition } from '../../../modules/dedup-keys/index.js';
import { later } from '../../../modules/entry/index.js';
import { createLayout, type Layout } from '../../../modules/layout/index.js';
import { nextPosition, type StoredBatch } from '../../send-queue/index.js';
import type { Now } from '../options.js';
import type { ReadLimit, SegmentRead, TopicFacts, TopicWrites } from '../store.js';
import { type MemoryBatch, stampOf } from './format.js';

/** A draft shares the list and appends to it, so that a write copies no log. Only the first `length` batches belong to this log. */
interface Log {
  readonly list: StoredBatch<MemoryBatch>[];
  readonly length: number;
}

export class TopicInMemory implements TopicWrites<MemoryBatch> {
  /** True if this draft has got a batch, or other facts. */
  isChanged = false;
  #facts: TopicFacts = { exists: false, generation: 0 };
  #logs = new Map<number, Log>();
  #records = new Map<string, string>();
  /** A segment begins after this position, and so after its parents. */
  #last: SourcePosition | undefined;

  constructor(
    private readonly now: Now,
    private readonly life: string,
  ) {}

  /** Undefined if the topic does not exist. */
  get layout(): Layout | undefined {
    return this.#facts.layout;
  }

  /** Returns a copy for a transaction to change. */
  draft(): TopicInMemory {
    const draft = new TopicInMemory(this.now, this.life);
    draft.#facts = this.#facts;
    draft.#logs = new Map(this.#logs);
    draft.#records = new Map(this.#records);
    draft.#last = this.#last;
    return draft;
  }

  batchesOf(segmentId: number): StoredBatch<MemoryBatch>[] {
    const { list, length } = this.#logOf(segmentId);
    return list.slice(0, length);
  }

  /** The batches are copies if they have tags. */
  add(segmentId: number, batches: readonly MemoryBatch[], tags?: readonly string[]): void {
    const { list, length } = this.#logOf(segmentId);
    // This removes the batches of a transaction that has thrown.
    list.length = length;
    const isCopy = tags !== undefined;
    const life = isCopy ? undefined : this.life;
    for (const [i, data] of batches.entries()) {
      const position = nextPosition(list.at(-1)?.position ?? this.#last, this.now());
      this.#last = later(this.#last, position);
      list.push({ position, data, isCopy, life, tag: tags?.[i], stamp: stampOf(data) });
    }
    this.#logs.set(segmentId, { list, length: list.length });
    this.isChanged = true;
  }

  async facts(): Promise<TopicFacts> {
    return { ...this.#facts, life: this.life };
  }

  async read(
    segmentId: number,
    after: SourcePosition | undefined,
    limit: ReadLimit,
  ): Promise<SegmentRead<MemoryBatch>> {
    const { list, length } = this.#logOf(segmentId);
    const start =
      after === undefined ? 0 : list.findLastIndex(({ position }) => comparePositions(position, after) <= 0) + 1;
    return { batches: list.slice(start, Math.min(length, start + limit.maxBatches)), deletedUpTo: undefined };
  }

  async append(
    segmentId: number,
    batches: readonly MemoryBatch[],
    _origin: string,
    tags: readonly string[] = [],
  ): Promise<void> {
    this.add(segmentId, batches, tags);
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
    this.isChanged = true;
  }

  async saveLayout(layout: Layout): Promise<void> {
    this.#facts = { ...this.#facts, layout };
    this.isChanged = true;
  }

  async deleteSegment(segmentId: number): Promise<void> {
    this.#logs.delete(segmentId);
  }

  #logOf(segmentId: number): Log {
    return this.#logs.get(segmentId) ?? { list: [], length: 0 };
  }
}
