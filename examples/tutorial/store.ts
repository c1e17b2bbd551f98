/** The durable store of one cluster: a JSON file that is replaced as a whole. To use your database, replace this file. */
import { closeSync, existsSync, fsyncSync, openSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import type { DedupSnapshot } from 'isthmus/dedup-keys';
import type { HashRange } from 'isthmus/join-lattice';

export interface Message {
  readonly key: string;
  readonly value: string;
}

export interface Segment {
  readonly segmentId: number;
  readonly createdAtMs: number;
  /** The segment hashes of its keys. Both ends are included. */
  readonly range: HashRange;
  /** The boundaries between its buckets. An empty list means one bucket. */
  readonly entryBucketSplits: readonly number[];
  readonly batches: (readonly Message[])[];
  /** A sealed segment takes no more writes, because a split or a merge has replaced it. */
  isSealed: boolean;
  /** On the source: the number of batches that the destination has confirmed. */
  cursor: number;
  /** On the destination: the dedup window, which says what has been copied into this segment. */
  window: DedupSnapshot;
}

export interface Store {
  readonly cluster: string;
  /** Returns all segments. The index of a segment is its id, so parents come before their children. */
  read(): Segment[];
  /** Stores all changes that `work` makes to the segments. If `work` throws, it stores none. */
  transaction<Result>(work: (segments: Segment[]) => Result): Result;
}

/** Only one process may use the file at a time. */
export function openStore(cluster: string, file: string): Store {
  function read(): Segment[] {
    return existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : [];
  }

  function transaction<Result>(work: (segments: Segment[]) => Result): Result {
    const segments = read();
    const result = work(segments);
    // A rename is atomic, so a crash leaves either the old file or the new file.
    writeFileSync(`${file}.next`, JSON.stringify(segments), { flush: true });
    renameSync(`${file}.next`, file);
    syncFolder(dirname(file));
    return result;
  }

  return { cluster, read, transaction };
}

/** The same store without a file, for tests. */
export function memoryStore(cluster: string): Store {
  let json = '[]';
  return {
    cluster,
    read: () => JSON.parse(json),
    transaction(work) {
      const segments = JSON.parse(json);
      const result = work(segments);
      json = JSON.stringify(segments);
      return result;
    },
  };
}

export function segmentOf(segments: readonly Segment[], segmentId: number): Segment {
  const segment = segments[segmentId];
  if (segment === undefined) throw new Error(`there is no segment ${segmentId}`);
  return segment;
}

export function saveCursor(source: Store, segmentId: number, cursor: number): void {
  source.transaction((segments) => {
    segmentOf(segments, segmentId).cursor = cursor;
  });
}

/** True if the destination has confirmed each batch of this source. */
export function isReplicated(source: Store): boolean {
  return source.read().every(({ cursor, batches }) => cursor === batches.length);
}

/** Makes a rename durable. Windows cannot open a folder. */
function syncFolder(path: string): void {
  if (process.platform === 'win32') return;
  const folder = openSync(path, 'r');
  try {
    fsyncSync(folder);
  } finally {
    closeSync(folder);
  }
}
