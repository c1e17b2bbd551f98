/** Explains why the destination lacks a message. A message without an explanation is missing. */
import { entryKey, type SourcePosition } from '../entry/index.js';
import { isLegacy, type Segment } from '../layout/index.js';
import { type CursorRecord, hasReached, recordOf } from '../replication/index.js';
import { contains } from '../ring/index.js';
import type { KeptSegment, Original, Retention } from './retention.js';

export type Absence = 'skipped' | 'expired' | 'deleted';

/** The facts that are known after the destination was read. */
export interface AbsenceFacts {
  readonly nowMs: number;
  readonly cursors: ReadonlyMap<number, CursorRecord>;
  readonly destination: readonly KeptSegment[];
  /**
   * If true, a copy counts as deleted only if the cursor says that it was sent. The cursor does not say so for the entries before
   * a start at the end of the topic.
   */
  readonly needsRecord: boolean;
}

/** The entries that operators have skipped, as `ledger:entry`. */
export function skippedIn(cursors: ReadonlyMap<number, CursorRecord>): ReadonlySet<string> {
  return new Set([...cursors.values()].flatMap(({ skipped }) => skipped.map(entryKey)));
}

interface Options {
  readonly ttlMs: number;
  readonly nowMs: number;
  readonly skipped: ReadonlySet<string>;
}

export class Absences {
  private recorded: AbsenceFacts['cursors'] | undefined;
  private readonly hashes = new Map<Segment, readonly number[]>();

  constructor(
    private options: Options,
    private readonly retention: Retention,
  ) {}

  learn({ nowMs, cursors, destination, needsRecord }: AbsenceFacts): void {
    const { ttlMs, skipped } = this.options;
    this.options = { ttlMs, nowMs, skipped: new Set([...skipped, ...skippedIn(cursors)]) };
    this.recorded = needsRecord ? cursors : undefined;
    this.retention.learn(destination);
    this.hashes.clear();
  }

  /** `keyHash` is the hash of the message's key, or -1 if it has no readable one. */
  explain(original: Original, position: SourcePosition, keyHash: number): Absence | undefined {
    const hash = keyHash >>> 16;
    const { segment } = original;
    if (keyHash >= 0 && contains(segment.range, hash)) return this.explainAt(original, position, [hash]);
    if (keyHash < 0 && isLegacy(segment)) return this.explainAt(original, position, this.hashesIn(segment));
    // A message without a key, or with a key outside its segment, can go to where the segment's range starts.
    return this.explainAt(original, position, [segment.range.start, ...(keyHash < 0 ? [] : [hash])]);
  }

  /** Returns the explanations that the messages of an entry can have, whatever their keys. */
  explainEntry(original: Original, position: SourcePosition): readonly (Absence | undefined)[] {
    return this.hashesIn(original.segment).map((hash) => this.explainAt(original, position, [hash]));
  }

  private explainAt(original: Original, position: SourcePosition, hashes: readonly number[]): Absence | undefined {
    const { ttlMs, nowMs, skipped } = this.options;
    if (skipped.size > 0 && skipped.has(entryKey(position))) return 'skipped';
    if (ttlMs > 0 && original.publishedAtMs < nowMs - ttlMs) return 'expired';
    if (this.recorded && hasReached(recordOf(original.segment, this.recorded)?.incompleteUpTo, position))
      return undefined;
    return hashes.some((hash) => this.retention.mayHaveDeleted(original, hash)) ? 'deleted' : undefined;
  }

  private hashesIn(segment: Segment): readonly number[] {
    const hashes = this.hashes.get(segment) ?? this.retention.hashesIn(segment);
    this.hashes.set(segment, hashes);
    return hashes;
  }
}
