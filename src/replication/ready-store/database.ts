/**
 * What the logic of the ready stores needs from a database. A segment has one log, which consists of runs. A run is one row with
 * batches at consecutive positions. Here a position is one number: see positions.ts.
 */
import { messageOf } from '../../modules/errors.js';
import type { StoreChanges, TopicId } from '../index.js';

/** The row of a name. */
export interface TopicRow {
  readonly exists: boolean;
  readonly generation: number;
  /** The JSON of `formatLayout`, or null if no layout was ever stored. */
  readonly layout: string | null;
}

export interface TopicHead extends TopicRow {
  readonly life: string;
}

export interface HeadQuery {
  readonly topic: string;
  /** A transaction nearly always reads some records next. */
  readonly withRecords: boolean;
}

export interface HeadResult {
  readonly head: TopicHead;
  /** All records of the topic at the same moment. It may be null in any case, and is null beyond `FEW_RECORDS`. */
  readonly records: readonly (readonly [key: string, text: string])[] | null;
}

export interface RecordKey {
  readonly topic: string;
  readonly key: string;
}

export interface RunsQuery {
  readonly topic: string;
  readonly segmentId: number;
  readonly after: number;
  readonly maxBatches: number;
  readonly maxBytes: number;
  readonly ignoresCopyData: boolean;
}

export interface Run {
  /** The position of its last batch. */
  readonly last: number;
  readonly count: number;
  /** Null for the batches of a local producer. */
  readonly origin: string | null;
  /** Null for copies. */
  readonly life: string | null;
  /** With `ignoresCopyData`, they are empty for copies. */
  readonly frames: Uint8Array;
}

/** The runs that end after a position. They reach the limits of the query, unless the log ends before. */
export interface RunsPage {
  readonly runs: readonly Run[];
  readonly deletedUpTo: number | null;
  /** Null unless the log is known to end with these runs. */
  readonly headAtEnd: TopicHead | null;
}

export interface EndQuery {
  readonly topic: string;
  readonly segmentId: number;
  /** Null if the backlog is not needed. */
  readonly after: number | null;
}

export interface LogEnd {
  /** The position of the last batch, even if that batch is deleted. */
  readonly last: number | null;
  /** Null if no run of a local producer ends after the position. */
  readonly backlog: RunsBacklog | null;
}

/** The runs of local producers that end after a position. The first run can begin before that position. */
export interface RunsBacklog {
  readonly batches: number;
  readonly frameBytes: number;
  /** Its frames may be empty if it has only one batch. */
  readonly first: Pick<Run, 'last' | 'count' | 'frames'>;
}

/** New batches for the end of one log. */
export interface Part {
  /** Null for the sole segment of the topic. */
  readonly segmentId: number | null;
  readonly origin: string | null;
  /** The number of batches and the bytes of the frames of each run. */
  readonly runs: readonly (readonly [count: number, frameBytes: number])[];
  readonly frames: Uint8Array;
}

/** The writes of one transaction, in the order in which they take effect, and the values that the transaction has read. */
export interface TopicChange {
  readonly topic: string;
  readonly expectedHead: TopicHead | null;
  readonly expectedRecords: readonly (readonly [key: string, text: string | null])[];
  /** True if all records and logs of the topic go. */
  readonly clears: boolean;
  readonly deletedSegments: readonly number[];
  /** `soleSegment` is the only active segment, if that has only one bucket. */
  readonly row: (TopicRow & { readonly soleSegment: number | null }) | null;
  /** A text of null removes the record. */
  readonly records: readonly (readonly [key: string, text: string | null])[];
  readonly parts: readonly Part[];
}

/** Batches of local producers. */
export interface Append {
  readonly topic: string;
  /** The layout by which the batches are divided, or null if the one part is for the sole segment. */
  readonly layout: string | null;
  /** At least one. */
  readonly parts: readonly Part[];
}

export type AppendResult =
  | {
      readonly type: 'stored';
      readonly generation: number;
      readonly life: string;
      /** The segment and the last position of each part. */
      readonly ends: readonly (readonly [segmentId: number, last: number])[];
    }
  /** Nothing is stored. `layout` is null if the topic has a sole segment. */
  | { readonly type: 'otherLayout'; readonly layout: string | null }
  /** Nothing is stored. The append needs the lock of its topic. */
  | { readonly type: 'needsLock' };

/** Each function with a list is one statement, and returns one result for each element. */
export interface Statements {
  heads(queries: readonly HeadQuery[]): Promise<HeadResult[]>;
  records(keys: readonly RecordKey[]): Promise<(string | null)[]>;
  /** It may leave out the last queries, to limit the size of its result. */
  runs(queries: readonly RunsQuery[]): Promise<RunsPage[]>;
  ends(queries: readonly EndQuery[]): Promise<LogEnd[]>;
  /** The result is false if nothing of that change is stored: an expected value differs, or the change needs the lock of its topic. */
  write(changes: readonly TopicChange[]): Promise<boolean[]>;
  append(appends: readonly Append[]): Promise<AppendResult[]>;
}

/** An open transaction that has the lock of one topic. */
export interface Locked extends Statements {
  keys(topic: string, prefix: string): Promise<string[]>;
  commit(): Promise<void>;
  /** Call it once at the end. It rolls back unless `commit` has succeeded. */
  release(): void;
}

/** A `Locked` throws it if it has given up the wait for a further lock. Its transaction is rolled back, and may run again. */
export class GaveWay extends Error {
  constructor(cause: unknown) {
    super(`another transaction has a lock that this one needs: ${messageOf(cause)}`, { cause });
  }
}

export interface OldLog {
  readonly logId: number;
  /** Null if the topic or the segment is deleted. */
  readonly topic: TopicId | null;
  readonly segmentId: number;
}

export interface Trim {
  readonly logId: number;
  readonly upTo: number;
}

export interface Trimmed {
  readonly batches: number;
  /** So many of the first logs have no more runs to delete. */
  readonly finished: number;
}

/** Outside of `lock`, each call commits by itself. */
export interface Database extends Statements {
  lock(topic: string): Promise<Locked>;
  listTopics(): Promise<string[]>;
  /** The topics that have a stored layout. */
  listLaidOut(): Promise<string[]>;
  listGenerations(): Promise<TopicId[]>;
  changes(since: string | undefined): Promise<StoreChanges>;
  loadState(): Promise<string | null>;
  saveState(text: string): Promise<unknown>;
  replaceState(previous: string | null, text: string): Promise<boolean>;
  /** The present time of the database, as a position. */
  now(): Promise<number>;
  /** The logs that have a run up to this position, and those of deleted segments, in the order of their ids. */
  oldLogs(upTo: number): Promise<OldLog[]>;
  /** Deletes whole runs in one small transaction. The log of a deleted segment goes with its last run. */
  trim(trims: readonly Trim[]): Promise<Trimmed>;
  /** Names the topics to which other processes have appended, as far as the database can. The result ends that. */
  listen?(onWrite: (topic: string) => void): () => void;
  close(): Promise<void>;
}

export const FEW_RECORDS = 12;

/** A read of many topics ends after the topic with which its frames exceed this size. */
export const READ_BYTES = 8 * 2 ** 20;

/** One transaction of the retention deletes about so much. A row costs as much as `rowBytes` of frames. */
export const TRIM = { bytes: 16 * 2 ** 20, rowBytes: 1_000 } as const;
