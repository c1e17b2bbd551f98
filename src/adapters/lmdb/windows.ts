/** Loads the dedup state of a segment (one row per producer), and copies it to the segments that replace that segment. */
import { type DedupSnapshot, DedupWindow, inheritedWindow } from '../../modules/dedup-keys/internal.js';
import type { Layout, Segment } from '../../modules/layout/index.js';
import type { Tables } from './environment.js';

export function loadWindow({ windows }: Tables, topicId: number, segmentId: number): DedupWindow {
  const rows = [...windows.getRange(rowsOf(topicId, segmentId))].map(({ value }) => value);
  const all = <T>(part: (row: DedupSnapshot) => Readonly<Record<string, T>> | undefined) =>
    Object.fromEntries(rows.flatMap((row) => Object.entries(part(row) ?? {})));
  return DedupWindow.restore({
    version: rows.reduce((highest, { version = 1 }) => Math.max(highest, version), 1),
    producers: all((row) => row.producers),
    completeTo: all((row) => row.completeTo),
    sourceRanges: all((row) => row.sourceRanges),
    checksums: all((row) => row.checksums),
    incomplete: all((row) => row.incomplete),
    floors: all((row) => row.floors),
  });
}

export function producerWindow({ windows }: Tables, topicId: number, segmentId: number, producer: string): DedupWindow {
  const snapshot = windows.get([topicId, segmentId, producer]);
  return snapshot === undefined ? new DedupWindow() : DedupWindow.restore(snapshot);
}

/** Stores the dedup state that a new segment inherits from the segments that it replaces. */
export function inheritWindow(tables: Tables, topicId: number, layout: Layout, child: Segment): void {
  const window = inheritedWindow(child.parentIds, layout, (id) => loadWindow(tables, topicId, id));
  const { producers, floors } = window.snapshot();
  for (const producer of Object.keys({ ...producers, ...floors })) {
    tables.windows.put([topicId, child.segmentId, producer], window.snapshot(producer));
  }
}

/** Returns the range of keys that contains all rows of one segment. Each key starts with the topic id and the segment id. */
export function rowsOf(topicId: number, segmentId: number) {
  return { start: [topicId, segmentId], end: [topicId, segmentId + 1] };
}
