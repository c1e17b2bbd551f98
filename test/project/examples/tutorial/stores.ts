/** Reads the stores of the tutorial's clusters as plain rows, without any code of isthmus or of the tutorial. */
import { open } from 'lmdb';
import { rowsOfOrders } from './drivers.js';

export interface StoredSegment {
  readonly segmentId: number;
  readonly createdAtMs: number;
  readonly hashRange: { readonly start: number; readonly end: number };
  readonly entryBucketSplits: readonly number[];
  readonly state: 'ACTIVE' | 'SEALED';
}

export interface StoredBatch {
  readonly origin: string;
  readonly payload: string;
  readonly life?: string | null;
}

/** All that a store has ever had, also what it has pruned since. */
export interface Archive {
  readonly cluster: string;
  /** By id. */
  readonly segments: Map<number, { readonly segment: StoredSegment; readonly batches: StoredBatch[] }>;
  /** The rows and the segments of the last read. */
  rows: Map<string, string>;
  layout: readonly StoredSegment[];
}

export function emptyArchive(cluster: string): Archive {
  return { cluster, segments: new Map(), rows: new Map(), layout: [] };
}

/** Adds one snapshot of a store, whose process may be running. */
export async function addSnapshot(archive: Archive, folder: string): Promise<void> {
  const db = open<string, string>({ path: folder, noSubdir: false, encoding: 'string', readOnly: true });
  archive.rows = rowsOfOrders(Array.from(db.getRange(), ({ key, value }) => [key, value] as const));
  await db.close();

  const { segments }: { segments: Record<string, StoredSegment> } = JSON.parse(archive.rows.get('layout') ?? '');
  archive.layout = Object.values(segments);
  for (const segment of archive.layout) {
    const known = archive.segments.get(segment.segmentId) ?? { segment, batches: [] };
    archive.segments.set(segment.segmentId, known);
    for (const [index, batch] of batchesIn(archive.rows, segment.segmentId)) {
      if (index === known.batches.length) known.batches.push(batch);
    }
  }
}

/** The batches of a segment with their indexes, in the order of their rows. */
export function* batchesIn(rows: ReadonlyMap<string, string>, segmentId: number): Generator<[number, StoredBatch]> {
  const prefix = `segment/${segmentId}/batch/`;
  const numbers = [...rows.keys()]
    .filter((key) => key.startsWith(prefix))
    .map((key) => Number(key.slice(prefix.length)));
  for (const number of numbers.sort((a, b) => a - b)) yield [number, JSON.parse(rows.get(`${prefix}${number}`) ?? '')];
}
