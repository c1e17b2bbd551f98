/**
 * A write-back cache for one LMDB transaction. Each segment's metadata and dedup state are read at most once and written once at
 * the end, however many entries the transaction stores.
 */
import { DedupWindow } from '../../core/dedup/index.js';
import { getOrCreate } from '../../platform/index.js';
import type { SegmentRow, Tables } from './environment.js';

interface TouchedSegment {
  row: SegmentRow | undefined;
  changed: boolean;
  readonly windows: Map<string, { readonly window: DedupWindow; changed: boolean }>;
}

/** An open LMDB write transaction that caches segment state. LMDB allows only one writer, so the cache cannot go stale. */
export class WriteTransaction {
  private readonly topics = new Map<number, Map<number, TouchedSegment>>();

  constructor(readonly tables: Tables) {}

  segment(topicId: number, segmentId: number): SegmentRow | undefined {
    return this.touched(topicId, segmentId).row;
  }

  putSegment(topicId: number, segmentId: number, row: SegmentRow | undefined): void {
    const touched = this.touched(topicId, segmentId);
    touched.row = row;
    touched.changed = true;
  }

  /** Returns a producer's dedup state in a segment. To persist a change, mark the state as dirty with `windowMoved`. */
  window(topicId: number, segmentId: number, producer: string): DedupWindow {
    const { windows } = this.touched(topicId, segmentId);
    return getOrCreate(windows, producer, () => {
      const snapshot = this.tables.windows.get([topicId, segmentId, producer]);
      return { window: snapshot === undefined ? new DedupWindow() : DedupWindow.restore(snapshot), changed: false };
    }).window;
  }

  windowMoved(topicId: number, segmentId: number, producer: string): void {
    const entry = this.touched(topicId, segmentId).windows.get(producer);
    if (entry !== undefined) entry.changed = true;
  }

  flush(): void {
    for (const [topicId, segments] of this.topics) {
      for (const [segmentId, { row, changed, windows }] of segments) {
        if (changed && row === undefined) this.tables.segments.remove([topicId, segmentId]);
        if (changed && row !== undefined) this.tables.segments.put([topicId, segmentId], row);
        for (const [producer, { window, changed: moved }] of windows) {
          if (moved) this.tables.windows.put([topicId, segmentId, producer], window.snapshot());
        }
      }
    }
    this.topics.clear();
  }

  private touched(topicId: number, segmentId: number): TouchedSegment {
    const segments = getOrCreate(this.topics, topicId, () => new Map<number, TouchedSegment>());
    return getOrCreate(segments, segmentId, () => {
      return { row: this.tables.segments.get([topicId, segmentId]), changed: false, windows: new Map() };
    });
  }
}
