/** Reads the layout and the segments of one topic, and appends entries. All ports of the topic share it. */

import type { SourcePosition } from '../../../modules/entry/index.js';
import { IsthmusError, show } from '../../../modules/errors.js';
import { formatLayout, type Layout, parseLayout } from '../../../modules/layout/index.js';
import type { SegmentHash } from '../../../modules/ring/index.js';
import { systemRandom } from '../../../platform/index.js';
import { firstEntries } from '../../core/replication/index.js';
import type { ReadLimits, StoredEntry } from '../../ports/index.js';
import { type Key, type SegmentRecord, TopicKeys, type TopicRecord } from './format.js';
import type { Records, RecordValues, Transaction } from './records.js';

export interface TopicSettings {
  readonly cluster: string;
  readonly maxEntryBytes: number;
  readonly maxReplicaLagMs: number;
  readonly segmentHash: SegmentHash | undefined;
}

/** The record of a topic, with its layout parsed. `text` is the stored value. */
export interface TopicState extends TopicRecord {
  readonly layout: Layout;
  readonly text: string;
}

export class TopicStore {
  readonly keys: TopicKeys;
  /** The state that was read last. It saves parsing, and may be outdated. */
  known: TopicState | undefined;

  constructor(
    readonly name: string,
    readonly records: Records,
    readonly settings: TopicSettings,
  ) {
    this.keys = new TopicKeys(name);
  }

  /** Throws `invalidOperation` if the topic does not exist. */
  stateIn(values: RecordValues): TopicState {
    const text = values.text(this.keys.topic);
    if (this.known !== undefined && text === this.known.text) return this.known;
    const record = values.get(this.keys.topic);
    if (text === undefined || record === undefined) throw this.error('does not exist');
    this.known = { ...record, layout: parseLayout(record.layout), text };
    return this.known;
  }

  async state(): Promise<TopicState> {
    return this.stateIn(await this.records.read([this.keys.topic]));
  }

  /** Waits until the topic has another layout than in `before`. Rejects when the signal aborts. */
  nextState(before: TopicState | undefined, signal: AbortSignal): Promise<TopicState> {
    const pick = (values: RecordValues) => {
      const state = this.stateIn(values);
      return before !== undefined && hasSameLayout(state, before) ? undefined : state;
    };
    return this.records.until([this.keys.topic], pick, signal);
  }

  /** Yields the layout now and after every change, until the signal aborts. */
  async *layouts(signal: AbortSignal): AsyncGenerator<Layout, void, undefined> {
    for (let state: TopicState | undefined; !signal.aborted; yield state.layout) {
      state = await this.nextState(state, signal);
    }
  }

  /**
   * Runs a transaction that depends on the layout or on the subscriptions. `keysOf` names the records that it needs. If the topic
   * changes before they are locked, this starts again.
   */
  async change<Result>(
    keysOf: (state: TopicState) => readonly string[],
    work: (transaction: Transaction, state: TopicState) => Result,
  ): Promise<Result> {
    for (;;) {
      const state = await this.state();
      const done = await this.records.update([this.keys.topic, ...keysOf(state)], (transaction) =>
        transaction.text(this.keys.topic) === state.text ? { result: work(transaction, state) } : undefined,
      );
      if (done !== undefined) return done.result;
    }
  }

  /** Needs a lock on the topic. */
  put(transaction: Transaction, state: Omit<TopicState, 'text'>): void {
    const { generation, consumers, remotes, revision, prunedEntries, undated } = state;
    const layout = formatLayout(state.layout);
    transaction.put(this.keys.topic, { generation, consumers, remotes, layout, revision, prunedEntries, undated });
  }

  segmentKeys({ segments }: Layout): Key<SegmentRecord>[] {
    return Array.from(segments.keys(), (segmentId) => this.keys.segment(segmentId));
  }

  /** Throws `invalidOperation` if the segment does not exist, or belongs to another generation of the topic. */
  segmentIn(values: RecordValues, segmentId: number, generation: number): SegmentRecord {
    const segment = values.get(this.keys.segment(segmentId));
    if (segment === undefined) throw this.error(`has no segment ${show(segmentId)}`);
    this.checkGeneration(segment, generation);
    return segment;
  }

  checkGeneration(record: { readonly generation: number }, generation: number): void {
    if (record.generation !== generation) throw this.error('was deleted and created again');
  }

  /** Adds entries to a segment whose record is locked, and stores `segment` as its record. */
  append(transaction: Transaction, segmentId: number, segment: SegmentRecord, entries: readonly Uint8Array[]): void {
    const key = this.keys.segment(segmentId);
    for (const [i, bytes] of entries.entries()) transaction.append(key, segment.end + i, bytes);
    const mark = entries.length === 0 ? segment.mark : Math.floor(systemRandom.next() * 2 ** 48);
    transaction.put(key, { ...segment, end: segment.end + entries.length, mark });
  }

  /** Reads entries from the index `next` on, but none that were added after `segment` was read. */
  async entries(segmentId: number, segment: SegmentRecord, next: number, limits: ReadLimits): Promise<StoredEntry[]> {
    const key = this.keys.segment(segmentId);
    const from = Math.max(next, segment.start);
    if (from >= segment.end) return [];
    // A replicator computes its limits from measured rates, and a database refuses a fraction where it expects an integer.
    const maxEntries = Math.min(Math.ceil(limits.maxEntries), segment.end - from);
    const maxBytes = Math.min(Math.ceil(limits.maxBytes), Number.MAX_SAFE_INTEGER);
    const found = await this.records.storage.read(key, from, { maxEntries, maxBytes });
    // Read the record again, because entries may have been trimmed meanwhile, or may belong to a new topic of the same name.
    const now = this.segmentIn(await this.records.read([key]), segmentId, segment.generation);
    // The storage has gone back in time.
    if (now.end < segment.end) return [];
    if (now.start > from) return this.entries(segmentId, { ...segment, start: now.start }, next, limits);
    const wrong = found.length === 0 ? 0 : found.findIndex(({ index }, i) => index !== from + i);
    if (wrong >= 0) {
      const what = `the storage returned entry ${show(found[wrong]?.index)} of the log ${show(key)}`;
      throw new IsthmusError('invalidState', `${what}: expected entry ${from + wrong}`);
    }
    const entries = found.map(({ index, bytes }) => ({ position: positionOf(segmentId, index), bytes }));
    return firstEntries(entries, { maxEntries, maxBytes });
  }

  error(what: string): IsthmusError {
    return new IsthmusError('invalidOperation', `topic ${show(this.name)} ${what}`);
  }
}

/** Compares more than the epochs, because a storage that has gone back in time uses them again. */
function hasSameLayout(a: TopicState, b: TopicState): boolean {
  if (a.generation !== b.generation || a.layout.epoch !== b.layout.epoch) return false;
  return a.layout.active.every(({ createdAtMs }, i) => createdAtMs === b.layout.active[i]?.createdAtMs);
}

/** The ledger id of a position is the segment id, so that no two entries of a topic have the same position. */
export function positionOf(segmentId: number, index: number): SourcePosition {
  return { ledgerId: BigInt(segmentId), entryId: BigInt(index) };
}

/** The position of the entry before an index. */
export function positionBefore(segmentId: number, index: number): SourcePosition | undefined {
  return index === 0 ? undefined : positionOf(segmentId, index - 1);
}

export function indexAfter(position: SourcePosition | undefined): number {
  return position === undefined ? 0 : Number(position.entryId) + 1;
}

/** Like `indexAfter`, for a position of a caller. The position before the first entry has the ledger id of an earlier segment. */
export function indexIn(segmentId: number, position: SourcePosition | undefined): number {
  return position !== undefined && position.ledgerId < BigInt(segmentId) ? 0 : indexAfter(position);
}
