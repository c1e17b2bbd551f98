import { backoffMs } from '../../../../modules/backoff.js';
import type { SourcePosition } from '../../../../modules/entry/index.js';
import { isLegacy, type Segment } from '../../../../modules/layout/index.js';
import { overlaps } from '../../../../modules/ring/index.js';
import { count, type HoldReason } from '../counters.js';
import { Cursor } from '../cursor/cursor.js';
import { KnownCopies } from '../recovery/found.js';
import type { StopReason } from '../stop-reasons.js';
import type { EntryRecord, Hold, LaneSend } from './entry-record.js';
import { EntryWindow } from './entry-window.js';
import {
  DEFAULT_SEGMENT_OPTIONS,
  type ResolvedOptions,
  type SegmentEffect,
  type SegmentNotice,
  type SegmentReplicatorStart,
} from './segment-events.js';

/**
 * The phases of a segment replicator:
 * - `waiting`: the parents of its source segment are not drained yet.
 * - `running`: reads and sends entries.
 * - `stopping`: sends nothing new, and waits for in-flight sends.
 * - `drained`, `stopped`, `failed`: has ended. `failed` comes with a stop reason.
 */
export type Phase = 'waiting' | 'running' | 'stopping' | 'drained' | 'stopped' | 'failed';

export const NO_SENDS: LaneSend[] = [];

/** The reasons for holding an entry that end when a setting of the remote changes. */
const REFUSALS: ReadonlySet<HoldReason> = new Set(['rejected', 'tooLarge', 'incompatibleSchema']);

/** The state that the components of a `SegmentReplicator` share. Each of them can change it. */
export class SegmentState {
  readonly options: ResolvedOptions;
  readonly window = new EntryWindow();
  readonly found = new KnownCopies();
  readonly cursor: Cursor;
  /** Entries that cannot be sent and block the segment. */
  readonly held = new Set<EntryRecord>();
  /** Refused entries that are being tried again. They are reported as held until the remote has stored them. */
  readonly retried = new Map<EntryRecord, Hold>();
  effects: SegmentEffect[] = [];
  /** The time of the current event in milliseconds, from `Clock.now`. Used for timeouts and backoff. */
  nowMs = 0;
  /** The wall-clock time of the current event, in Unix milliseconds. Used to compute the age of entries. */
  timeOfDayMs = 0;
  phase: Phase;
  isPaused = false;
  stopReason: { readonly reason: StopReason; readonly message: string } | undefined;
  /** True if the replicator must run its loop again, because a state change may have unblocked waiting entries. */
  needsAnotherRun = false;
  /** The index of the next source entry to route to remote segments. */
  planFrom = 0;
  /** True if a previous process may still send an entry that this process has skipped. */
  mustSupersede = false;
  /**
   * True from a certain loss until the cursor is stored. Nothing is sent meanwhile, because retention may have kept the entries,
   * and a successor would then send them after later ones.
   */
  hasUnstoredLoss = false;
  /** See `SegmentReport.expiredAtMs`. */
  expiredAtMs: number | undefined;
  /** See `SegmentReport.keyOutsideRangeAtMs`. */
  keyOutsideRangeAtMs: number | undefined;
  /** The latest event `limit`, or else the start. */
  limit: Pick<SegmentReplicatorStart, 'maxEntryBytes' | 'entryLimitName'>;

  constructor(readonly start: SegmentReplicatorStart) {
    const given = Object.entries(start.options).filter(([, value]) => value !== undefined);
    this.options = { ...DEFAULT_SEGMENT_OPTIONS, ...Object.fromEntries(given) } as ResolvedOptions;
    this.limit = start;
    this.phase = start.record.drained ? 'drained' : 'waiting';
    this.cursor = new Cursor(start.record, this.options);
  }

  get maySend(): boolean {
    return !this.isPaused && this.phase === 'running';
  }

  emit(effect: SegmentEffect): void {
    this.effects.push(effect);
  }

  notice(notice: SegmentNotice): void {
    this.emit({ type: 'notice', notice });
  }

  /** Returns the time of the next attempt after a number of failures in a row. */
  readonly retryAt = (failures: number): number => {
    const { retryInitialMs: initialMs, retryMaxMs: maxMs } = this.options;
    return this.nowMs + backoffMs({ initialMs, maxMs }, failures);
  };

  /** The position of the source entry that comes before this one; undefined if there is none. */
  before(record: EntryRecord): SourcePosition | undefined {
    return record.index === this.window.start ? this.cursor.settled : this.window.at(record.index - 1).position;
  }

  /** Call this when skipping an entry. Requests fencing of old producers if one of them could still deliver the entry. */
  passedOver(record?: EntryRecord): void {
    this.mustSupersede ||= this.start.record.session > 1 || record?.repeated !== undefined;
  }

  expired(position: SourcePosition): void {
    this.cursor.omit(position);
    this.expiredAtMs = Math.floor(this.timeOfDayMs);
  }

  settle(record: EntryRecord): void {
    if (record.settled) return;
    this.needsAnotherRun = true;
    if (record.rebatched) this.start.counters.rebatchedEntries++;
    record.sends = NO_SENDS;
    this.window.settle(record);
  }

  /** Marks an entry to be routed to remote segments again. */
  needPlan(record: EntryRecord): void {
    if (record.settled) return;
    this.needsAnotherRun = true;
    record.needsPlan = true;
    this.planFrom = Math.min(this.planFrom, record.index);
  }

  /** Notes that an entry cannot be sent. It blocks its segment until the cause is gone or an operator skips it. */
  hold(record: EntryRecord, reason: HoldReason, message: string): void {
    const retryAtMs = REFUSALS.has(reason) ? this.nowMs + this.options.retryMaxMs : undefined;
    record.held = { reason, message, retryAtMs };
    this.held.add(record);
    if (!this.retried.delete(record)) count(this.start.counters.held, reason);
    if (record.reportedHold === reason) return;
    record.reportedHold = reason;
    this.notice({ type: 'held', position: record.position, reason, message });
  }

  /** Clears an entry's held state, so that the replicator tries to route and send the entry again. */
  release(record: EntryRecord): void {
    record.held = undefined;
    this.held.delete(record);
    this.needPlan(record);
  }

  allHeld(): readonly EntryRecord[] {
    return [...this.held, ...this.retried.keys()];
  }

  /** Tries the refused entries again that are due. Returns the time at which the next one is due. */
  retryHeld(): number | undefined {
    for (const record of this.retried.keys()) {
      if (!record.needsPlan && record.sends.length === 0) this.retried.delete(record);
    }
    if (!this.maySend) return undefined;
    let next: number | undefined;
    for (const record of this.held) {
      const { held } = record;
      if (held?.retryAtMs === undefined) continue;
      if (held.retryAtMs > this.nowMs) next = Math.min(next ?? held.retryAtMs, held.retryAtMs);
      else {
        this.retried.set(record, held);
        this.release(record);
      }
    }
    return next;
  }

  /** Removes a completed or cancelled send from its entry's list of pending sends. */
  forgetSend(send: LaneSend): void {
    const { record } = send;
    record.sends = record.sends.length === 1 ? NO_SENDS : record.sends.filter((other) => other !== send);
  }

  /** Cancels a send, and marks its entry to be routed again. */
  replan(send: LaneSend): void {
    this.forgetSend(send);
    this.needPlan(send.record);
  }

  /**
   * Reports that an operator has to act. This ends replication of the segment, unless the reason is `unauthorized` or
   * `unsupported`: the replicator then keeps trying.
   */
  stop(reason: StopReason, message: string): void {
    if (this.stopReason?.reason !== reason) this.notice({ type: 'stoppedBy', reason, message });
    this.stopReason = { reason, message };
    if (reason !== 'unauthorized' && reason !== 'unsupported') this.phase = 'failed';
  }

  /** True if a remote segment can get messages of the source segment. */
  touchesSource(segment: Segment): boolean {
    const { source } = this.start;
    return source.legacy || isLegacy(segment) || overlaps(segment.range, source.range);
  }
}

export function earlier(a: number | undefined, b: number | undefined): number | undefined {
  if (a === undefined) return b;
  return b === undefined || a < b ? a : b;
}
