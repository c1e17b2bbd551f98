/**
 * Decides when the cursor of a source segment is stored. One write covers many entries. The source may delete entries only after
 * a stored cursor has passed them. If an operator skips an entry, this is stored before later entries are sent. Otherwise, a
 * crash could undo the skip, and the entry could be sent after the later ones.
 */

import {
  comparePositions,
  hasReached,
  isSameEntry,
  later,
  type SourcePosition,
} from '../../../../modules/entry/index.js';
import { show } from '../../../../modules/errors.js';
import { createdAtMsOf, isLegacy, type Layout, type Segment } from '../../../../modules/layout/index.js';
import type { ResolvedOptions } from '../segment/segment-events.js';
import { CopyRuns } from './copy-run.js';
import type { CursorRecord } from './cursor-record.js';
import { isAlarming, type SourceLoss, withLoss } from './losses.js';
import { OwedLedgers } from './owed-entries.js';
import { Sharing } from './sharing.js';

/** The fields of a cursor record that describe its checkpoints in the remote segments. */
export type Checkpoints = Pick<CursorRecord, 'checkpoints' | 'searchedTo' | 'remoteCreatedAtMs' | 'readBack'>;

/** The stored cursor of a segment; undefined if it belongs to a deleted topic that had a segment with the same id. */
export function recordOf(segment: Segment, records: ReadonlyMap<number, CursorRecord>): CursorRecord | undefined {
  const record = records.get(segment.segmentId);
  if (record === undefined || (record.createdAtMs ?? createdAtMsOf(segment)) !== createdAtMsOf(segment))
    return undefined;
  // An active segment cannot be drained. If its cursor record says so, the record is left over from a deleted topic of the same
  // name. Clear the record's `drained` flag and its stale checkpoints.
  const isOld = record.drained && segment.state === 'active' && isLegacy(segment);
  if (!isOld) return record;
  const { readBack: _, ...rest } = record;
  return { ...rest, drained: false, checkpoints: new Map() };
}

/**
 * True if the source has deleted the segment of a cursor. A layout can be older than the cursor, so a segment that it does not
 * know yet counts as deleted only if it is older than all its segments: it then belongs to a deleted topic of the same name.
 */
export function isDeleted(
  segmentId: number,
  { createdAtMs = 0 }: CursorRecord,
  { segments, nextSegmentId }: Pick<Layout, 'segments' | 'nextSegmentId'>,
): boolean {
  if (segmentId < nextSegmentId) return !segments.has(segmentId);
  return [...segments.values()].every((segment) => createdAtMs < createdAtMsOf(segment));
}

/** Reads a remote segment's checkpoint from a cursor record. Ignores it if the remote topic has been recreated since. */
export function checkpointOf(remote: Segment, record: Checkpoints | undefined): SourcePosition | undefined {
  const createdAtMs = record?.remoteCreatedAtMs?.[remote.segmentId] ?? createdAtMsOf(remote);
  return createdAtMs === createdAtMsOf(remote) ? record?.checkpoints.get(remote.segmentId) : undefined;
}

/** The cursor record of a segment of which nothing is replicated yet. */
export function newRecord(segment: Segment, session: number): CursorRecord {
  return { session, createdAtMs: createdAtMsOf(segment), drained: false, skipped: [], checkpoints: new Map() };
}

/** The first cursor record of a segment whose replication begins after the position `settled`. */
export function recordAfter(segment: Segment, settled: SourcePosition | undefined): CursorRecord {
  return { ...newRecord(segment, 0), ...(settled === undefined ? {} : { settled, incompleteUpTo: settled }) };
}

/** How many operator-skipped positions a cursor record retains after the cursor has passed them. */
const KEPT_SKIPS = 100;

function positionsAfter(
  settled: SourcePosition | undefined,
  positions: readonly SourcePosition[],
): readonly SourcePosition[] {
  return positions.filter((position) => settled === undefined || comparePositions(position, settled) > 0);
}

export class Cursor {
  /** All source entries up to this position are stored on the remote, or were skipped. Only `restart` moves it back. */
  settled: SourcePosition | undefined;
  /** See `CursorRecord.losses`. */
  losses: readonly SourceLoss[] | undefined;
  /** See `CursorRecord.caughtUpAtMs`. It is stored with the next write. */
  caughtUpAtMs: number | undefined;
  readonly sharing: Sharing;
  copyRuns: CopyRuns;
  owed: OwedLedgers;
  private emptyUpTo: SourcePosition | undefined;
  /** The last entry before `emptyUpTo` that was unsettled, and the value to store until the cursor has passed that entry. */
  private beforeEmpty: { readonly entry: SourcePosition; readonly emptyUpTo: SourcePosition | undefined } | undefined;
  private settledAtMs: number | undefined;
  private readonly identity: Pick<CursorRecord, 'session' | 'createdAtMs' | 'firstNewSegmentId'>;
  private skipped: readonly SourcePosition[];
  private incompleteUpTo: SourcePosition | undefined;
  /** The entries ahead of the cursor that an operator has skipped, according to the persisted cursor record. */
  private durableSkips: readonly SourcePosition[];
  private isDrained = false;
  /** The number of entries that the cursor has passed since it was last persisted. */
  private unwritten = 0;
  private sinceMs = 0;
  private isUrgent = false;
  private out: CursorRecord | undefined;
  private failures = 0;
  private retryAtMs: number | undefined;

  constructor(
    record: CursorRecord,
    private readonly options: Pick<ResolvedOptions, 'cursorEntries' | 'cursorDelayMs'>,
  ) {
    this.sharing = new Sharing(options.cursorEntries);
    this.copyRuns = new CopyRuns(record);
    this.owed = new OwedLedgers(record);
    this.settled = record.settled;
    this.settledAtMs = record.settledAtMs;
    const { session, createdAtMs, firstNewSegmentId } = record;
    this.identity = {
      session,
      ...(createdAtMs === undefined ? {} : { createdAtMs }),
      ...(firstNewSegmentId === undefined ? {} : { firstNewSegmentId }),
    };
    this.skipped = record.skipped;
    this.incompleteUpTo = record.incompleteUpTo;
    this.emptyUpTo = record.emptyUpTo;
    this.caughtUpAtMs = record.caughtUpAtMs;
    this.losses = record.losses;
    this.durableSkips = positionsAfter(record.settled, record.skipped);
  }

  /**
   * Advances the cursor to `position`. `entries` is the number of entries passed. Legacy segments also need `settledAtMs`, the
   * publish timestamp of the entry at the new position.
   */
  advance(position: SourcePosition, entries: number, nowMs: number, settledAtMs?: number): void {
    if (!hasReached(position, this.settled)) {
      throw new Error(`the cursor cannot move back from ${show(this.settled)} to ${show(position)}`);
    }
    if (this.unwritten === 0) this.sinceMs = nowMs;
    this.settled = position;
    this.settledAtMs = settledAtMs;
    this.unwritten += entries;
  }

  /** Moves the cursor back to the start of the segment, because the topic was deleted and created again. */
  restart(): void {
    this.settled = undefined;
    this.settledAtMs = undefined;
    this.skipped = [];
    this.incompleteUpTo = undefined;
    this.emptyUpTo = undefined;
    this.beforeEmpty = undefined;
    this.durableSkips = [];
    this.copyRuns = new CopyRuns();
    this.owed = new OwedLedgers();
  }

  /** The position after which the source may have entries that this cursor has not passed. */
  get readFrom(): SourcePosition | undefined {
    return hasReached(this.settled, this.emptyUpTo) ? this.settled : this.emptyUpTo;
  }

  /** Like `settled`, but also past entries that the source has deleted. No successor reads those, so none needs their copies. */
  get passed(): SourcePosition | undefined {
    return later(this.settled, this.storableEmptyUpTo);
  }

  /** Records that the source has nothing to read up to a position. `lastUnsettled` is an earlier entry that was read. */
  passEmpty(position: SourcePosition, lastUnsettled?: SourcePosition): void {
    if (hasReached(this.readFrom, position)) return;
    this.beforeEmpty = lastUnsettled && { entry: lastUnsettled, emptyUpTo: this.storableEmptyUpTo };
    this.emptyUpTo = position;
    this.copyRuns.interrupt(position);
    this.isUrgent = true;
  }

  /** A successor reads after the stored `emptyUpTo`, so it would not notice that unsettled entries before it are lost. */
  private get storableEmptyUpTo(): SourcePosition | undefined {
    const { beforeEmpty, settled, emptyUpTo } = this;
    return beforeEmpty === undefined || hasReached(settled, beforeEmpty.entry) ? emptyUpTo : beforeEmpty.emptyUpTo;
  }

  /** Records a loss. Call this before the cursor passes its entries. */
  lose(loss: SourceLoss): void {
    if (isAlarming(loss)) this.omit(loss.to);
    this.copyRuns.interrupt(loss.to);
    this.losses = withLoss(this.losses, loss);
    this.isUrgent = true;
  }

  /** Stores the cursor as soon as possible, without the usual delay. */
  writeSoon(): void {
    this.isUrgent = true;
  }

  drain(): void {
    this.isDrained = true;
    this.isUrgent = true;
  }

  skip(position: SourcePosition): void {
    if (this.skipped.some((other) => isSameEntry(other, position))) return;
    this.skipped = [...this.skipped, position].sort(comparePositions);
    this.isUrgent = true;
  }

  /** Records that an entry may never reach the remote. Call this before the cursor passes the entry. */
  omit(position: SourcePosition | undefined): void {
    if (!hasReached(this.incompleteUpTo, position)) this.incompleteUpTo = position;
    this.copyRuns.interrupt(position);
  }

  /** True if an operator has skipped this entry, and the stored cursor record says so. */
  isSkipped(position: SourcePosition): boolean {
    return this.durableSkips.length > 0 && this.durableSkips.some((other) => isSameEntry(other, position));
  }

  /** Discards cursor progress that is not persisted yet. The segment's next owner resumes from the last persisted cursor. */
  abandon(): void {
    this.sharing.entries = 0;
    this.out = undefined;
    this.unwritten = 0;
    this.isUrgent = false;
  }

  /** True if the current position of the cursor is stored by a full write. */
  get isClean(): boolean {
    return this.unwritten === 0 && !this.isUrgent && this.out === undefined && this.sharing.entries === 0;
  }

  get isWriting(): boolean {
    return this.out !== undefined;
  }

  /** Returns the cursor record to store now. Undefined if it is too early, or if another write is in progress. */
  due(nowMs: number, checkpoints: { current(): Checkpoints }, passedBytes = 0): CursorRecord | undefined {
    if (this.out !== undefined || (this.retryAtMs !== undefined && this.retryAtMs > nowMs)) return undefined;
    const { dueAtMs = Number.POSITIVE_INFINITY } = this;
    if (!this.isUrgent && this.unwritten < this.options.cursorEntries && nowMs < dueAtMs) return undefined;
    this.sharing.begin(this.isUrgent, this.unwritten, passedBytes, nowMs);
    const { settled, settledAtMs, identity, storableEmptyUpTo: emptyUpTo, caughtUpAtMs, losses } = this;
    const passed = this.skipped.length - positionsAfter(settled, this.skipped).length;
    if (passed > KEPT_SKIPS) this.omit(this.skipped[passed - KEPT_SKIPS - 1]);
    this.skipped = this.skipped.slice(Math.max(0, passed - KEPT_SKIPS));
    this.out = {
      ...identity,
      ...(settled === undefined ? {} : { settled }),
      ...(settledAtMs === undefined ? {} : { settledAtMs }),
      drained: this.isDrained,
      skipped: this.skipped,
      ...(this.incompleteUpTo === undefined ? {} : { incompleteUpTo: this.incompleteUpTo }),
      ...(emptyUpTo === undefined || hasReached(settled, emptyUpTo) ? {} : { emptyUpTo }),
      ...(caughtUpAtMs === undefined ? {} : { caughtUpAtMs }),
      ...(losses === undefined ? {} : { losses }),
      ...(this.copyRuns.latest && { copyRun: this.copyRuns.latest }),
      ...(settled && { owed: this.owed.current }),
      ...checkpoints.current(),
    };
    this.unwritten = 0;
    this.isUrgent = false;
    this.retryAtMs = undefined;
    return this.out;
  }

  /** Call this when the cursor record was stored. Returns that record. */
  written(isShared = false): CursorRecord | undefined {
    const { out } = this;
    if (out !== undefined) this.sharing.written(isShared);
    if (out !== undefined) this.durableSkips = positionsAfter(out.settled, out.skipped);
    this.out = undefined;
    this.failures = 0;
    return out;
  }

  /** Call this when a cursor write fails or its outcome is unknown. Schedules a retry, which writes the latest position. */
  failed(retryAt: (failures: number) => number): void {
    this.out = undefined;
    this.isUrgent = true;
    this.retryAtMs = retryAt(this.failures++);
  }

  /** Forgets the failed writes, so that the next try does not wait. */
  retryNow(): void {
    this.retryAtMs = undefined;
    this.failures = 0;
  }

  /** The time at which the cursor has to be stored next. */
  get nextAtMs(): number | undefined {
    if (this.out !== undefined) return undefined;
    return this.retryAtMs ?? this.dueAtMs;
  }

  private get dueAtMs(): number | undefined {
    const { sharing } = this;
    return this.unwritten > 0 ? sharing.dueAtMs(this.sinceMs, this.options.cursorDelayMs) : sharing.fullAtMs;
  }
}
