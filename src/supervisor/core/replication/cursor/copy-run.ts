/**
 * A replicator drops the copies that its source has received from the remote. It notes where they lie, so that a mirror of a
 * subscription can be acknowledged there without reading them again.
 */
import {
  comparePositions,
  type Entry,
  isSameEntry,
  later,
  parseSourcePosition,
  type SourcePosition,
} from '../../../../modules/entry/index.js';
import type { CopyRun, CursorRecord } from './cursor-record.js';

/** A run reaches back at least this far, and at most twice as far, so that old copies leave its bounds. In milliseconds. */
const KEPT_MS = 600_000;

export type Original = Pick<CopyRun, 'lowest' | 'earliestMs'>;

/** The position and the publish time of the original, if an entry is a copy that isthmus has made from `cluster`. */
export function originalOn(cluster: string, { metadata }: Entry): Original | undefined {
  const { replicatedFrom, markerType } = metadata;
  if (replicatedFrom !== cluster || markerType !== undefined) return undefined;
  // Any producer can write these fields, and an entry that is dropped must not hold its segment.
  if (!Number.isSafeInteger(metadata.publishTimeMs) || metadata.publishTimeMs < 0) return undefined;
  try {
    return { lowest: parseSourcePosition(metadata.sourcePosition ?? ''), earliestMs: metadata.publishTimeMs };
  } catch {
    return undefined;
  }
}

/** The run that ends at the cursor. Any other one may be left from before a step back or a reset. */
export function copyRunOf({ copyRun, settled }: CursorRecord): CopyRun | undefined {
  return copyRun && settled && isSameEntry(copyRun.upTo, settled) ? copyRun : undefined;
}

export class CopyRuns {
  /** It stays when another entry follows, so that the next write may still be a shared one. */
  latest: CopyRun | undefined;
  private open: CopyRun | undefined;
  /** The end of `open`, which replaces it at `turnAtMs`. */
  private next: CopyRun | undefined;
  private turnAtMs: number | undefined;
  /** The last position that was passed, with or without an entry. */
  private passed: SourcePosition | undefined;

  constructor(record?: CursorRecord) {
    this.open = record && copyRunOf(record);
    this.latest = this.open;
    this.passed = later(record?.settled, record?.emptyUpTo);
  }

  addCopy(position: SourcePosition, original: Original, nowMs: number): void {
    if (this.passed !== undefined && comparePositions(position, this.passed) <= 0) return;
    this.turnAtMs ??= nowMs + KEPT_MS;
    if (nowMs >= this.turnAtMs) [this.open, this.next, this.turnAtMs] = [this.next, undefined, nowMs + KEPT_MS];
    this.open = this.extended(this.open, position, original);
    this.next = this.extended(this.next, position, original);
    this.latest = this.open;
    this.passed = position;
  }

  /** Call this for each other entry, and for entries that were not read. */
  interrupt(position: SourcePosition | undefined): void {
    this.open = undefined;
    this.next = undefined;
    this.passed = later(this.passed, position);
  }

  private extended(run: CopyRun | undefined, upTo: SourcePosition, original: Original): CopyRun {
    if (run === undefined) return { ...(this.passed && { after: this.passed }), upTo, ...original };
    const lowest = comparePositions(original.lowest, run.lowest) < 0 ? original.lowest : run.lowest;
    return { ...run, upTo, lowest, earliestMs: Math.min(run.earliestMs, original.earliestMs) };
  }
}
