/**
 * The stored rows of one topic, and notifiers for their changes. Rows are always read from the tables, because another process
 * may write them too. Only the parsed layout is cached, until its stored text changes.
 */

import { firstEntries } from '../../core/replication/index.js';
import type { SourcePosition } from '../../modules/entry/index.js';
import { IsthmusError, show } from '../../modules/errors.js';
import { type Layout, parseLayout } from '../../modules/layout/index.js';
import { getOrCreate, Notifier } from '../../platform/index.js';
import type { ReadLimits, StoredEntry } from '../../ports/index.js';
import { entryKey, positionOf } from './entry-keys.js';
import type { Environment, SegmentRow, TopicRow } from './environment.js';

const PAGE: ReadLimits = { maxEntries: 256, maxBytes: 4 * 1024 * 1024 };

export class TopicState {
  readonly id: number;
  readonly cluster: string;
  readonly layoutChanged = new Notifier();
  /** The (segment id, producer name) pairs in use. A segment allows one open producer per name. */
  readonly producers = new Set<string>();
  private readonly segmentsChanged = new Map<number, Notifier>();
  private parsed: { readonly text: string; readonly layout: Layout } | undefined;

  constructor(
    readonly name: string,
    row: TopicRow,
    readonly maxEntryBytes: number,
    readonly environment: Environment,
  ) {
    this.id = row.id;
    this.cluster = row.cluster;
  }

  get identity(): string {
    return `${this.environment.folder} ${this.id}`;
  }

  /** Returns the stored layout. Within a transaction, it includes the changes of that transaction. */
  layout(): Layout {
    const text = this.environment.tables.layouts.get(this.id);
    if (text === undefined) throw new IsthmusError('invalidLayout', `topic ${show(this.name)}: its layout is gone`);
    if (this.parsed?.text !== text) this.parsed = { text, layout: parseLayout(JSON.parse(text)) };
    return this.parsed.layout;
  }

  segment(segmentId: number): SegmentRow {
    const row = this.environment.tables.segments.get([this.id, segmentId]);
    if (row === undefined || row.state === 'deleted') throw unknownSegment(this.name, segmentId);
    return row;
  }

  /** The position of the last entry that was written to a segment. Throws `invalidArgument` if the segment does not exist. */
  lastPosition(segmentId: number): SourcePosition | undefined {
    const { entries } = this.segment(segmentId);
    return entries === 0 ? undefined : positionOf(segmentId, entries - 1);
  }

  /** The id of the last entry that a remote has acknowledged; -1 if there is none. */
  acknowledgedId(segmentId: number, remoteCluster: string): number {
    return this.environment.tables.acknowledged.get([this.id, remoteCluster, segmentId]) ?? -1;
  }

  backlog(segmentId: number, remoteCluster: string): number {
    return this.segment(segmentId).entries - 1 - this.acknowledgedId(segmentId, remoteCluster);
  }

  /** The notifier of a segment. It wakes waiting readers when this process stores an entry, or seals or deletes the segment. */
  segmentChanged(segmentId: number): Notifier {
    return getOrCreate(this.segmentsChanged, segmentId, () => new Notifier());
  }

  wakeSegments(segmentIds: Iterable<number>): void {
    for (const segmentId of segmentIds) this.segmentsChanged.get(segmentId)?.wake();
  }

  /** Wakes the readers that wait for entries of deleted segments, so that they stop. */
  forgetSegments(segmentIds: Iterable<number>): void {
    for (const segmentId of segmentIds) {
      this.segmentsChanged.get(segmentId)?.wake();
      this.segmentsChanged.delete(segmentId);
    }
  }

  /** Wakes all readers that wait for a change. Each retries its read, which rejects if the store is closed. */
  wakeAll(): void {
    this.layoutChanged.wake();
    this.wakeSegments(this.segmentsChanged.keys());
  }

  /** Yields the layout now, and again after each change by this process, until the signal aborts. */
  async *layouts<T>(signal: AbortSignal, view: (layout: Layout) => T): AsyncGenerator<T, void, undefined> {
    for await (const layout of this.layoutChanged.follow(() => this.layout(), signal)) yield view(layout);
  }

  /** Yields the stored entries of a segment, beginning with entry id `from`. */
  *entries(segmentId: number, from: number): Generator<StoredEntry, void, undefined> {
    for (let next = from; ; ) {
      const page = this.page(segmentId, next, this.segment(segmentId).entries, PAGE);
      if (page.length === 0) return;
      yield* page;
      next += page.length;
    }
  }

  page(segmentId: number, from: number, to: number, limits: ReadLimits): StoredEntry[] {
    const start = entryKey(this.id, segmentId, from);
    const end = entryKey(this.id, segmentId, Math.min(to, from + limits.maxEntries));
    const stored = this.environment.tables.entries.getRange({ start, end });
    function* entries(): Generator<StoredEntry> {
      let next = from;
      for (const { value } of stored) yield { position: positionOf(segmentId, next++), bytes: value };
    }
    return firstEntries(entries(), limits);
  }
}

export function unknownSegment(topic: string, segmentId: number): IsthmusError {
  return new IsthmusError('invalidArgument', `segment ${show(segmentId)}: topic ${show(topic)} has no such segment`);
}
