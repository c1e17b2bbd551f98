import type { SourcePosition } from '../../../modules/entry/index.js';
import type { ReadPace } from '../../../supervisor/core/comparison/index.js';
import type { SourceGap } from '../../../supervisor/core/replication/index.js';
import type { Clock, ReadLimits } from '../../../supervisor/ports/index.js';
import type { EntryPosition, PulsarClient } from '../protocol/index.js';

export interface FeedOptions {
  readonly client: PulsarClient;
  readonly clock: Clock;
  readonly topic: string;
  /** Prefix of the reader's subscription name. */
  readonly readerName: string;
  /** Maximum number of prefetched bytes. */
  readonly bufferBytes: number;
  /** The fraction of them that the reader may ask for now; default 1. */
  readonly bufferRatio?: () => number;
  /** The bytes that each prefetched entry counts beside its own; default 0. */
  readonly entryOverhead?: number;
  /** With it, nothing is read ahead: the reader asks for entries only when a read waits for them, and the pace allows it. */
  readonly pace?: ReadPace | undefined;
  /** With a pace, the most flow permits at a time. */
  readonly maxPermits?: number;
  /** With it, the reader asks for as few entries outside its range as it can. No read may go beyond this position. */
  readonly lastWanted?: SourcePosition | undefined;
  /** True if the layout shows the segment as sealed. Only then is its last position final. */
  isSealed(): Promise<boolean>;
  /** A reader is replaced if it has waited this long for a stored entry or the end, in milliseconds. It doubles each time. */
  readonly patienceMs?: number;
}

/** Where the broker has put a new reader, and where it says that the topic ends. */
export type ReaderStart = Readonly<Record<'markDelete' | 'last', EntryPosition | undefined>>;

/** Finds the entries that a reader misses. The deletion of a ledger moves a reader without any message. */
export interface GapFinder {
  /** Returns the range that a new reader has passed. It should resume after `after`. */
  gapOf(after: SourcePosition | undefined, start: Promise<ReaderStart>): Promise<SourceGap | undefined>;
  /** True if the broker may have moved the reader past entries after `position`. `wasBehind`: it did not wait at the end there. */
  wasMoved(position: SourcePosition | undefined, wasBehind: boolean): Promise<boolean>;
}

/** A segment had no entry after a position until a time, in milliseconds since the epoch. */
export interface Emptiness {
  readonly after: SourcePosition | undefined;
  readonly atMs: number;
}

export type Read = ReadLimits & {
  readonly signal: AbortSignal;
  readonly reportsGaps?: boolean;
  /** An optional end position. The read stops waiting once the broker has delivered all entries up to this position. */
  readonly through?: SourcePosition;
  /** If given, the read also ends before `through` when the broker has nothing to deliver, as during an open transaction. */
  readonly onHeldBack?: (() => void) | undefined;
};
