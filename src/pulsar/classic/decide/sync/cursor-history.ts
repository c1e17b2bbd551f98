/** Whether others than this process have moved the cursor of one subscription in one partition. It is kept only in memory. */
import { type PositionRanges, unionOf, withoutRanges } from '../../../../supervisor/core/subscriptions/index.js';
import { allOf, type ClassicSide, entriesIn, keepsLedgers } from './twins.js';

export interface CursorReading extends ClassicSide {
  /** A broker begins a new ledger when it loads a topic. */
  readonly newestLedger: bigint;
  /** The entries that the partition has stored since then. Absent or infinite if the broker does not say that. */
  readonly added?: number;
  /** When the cursor was read, in milliseconds. */
  readonly atMs?: number;
  /** The counter `departed`, from before the cursor was read. */
  readonly departed: number;
}

/** A calm topic is read more often than this, also if a broker moves it meanwhile. */
const WATCHED_MS = 45_000;

/** True if the broker has not loaded the topic again since a ledger was the newest. Its counters then cover all that time. */
export function isLoadedSince(
  ledgerId: bigint,
  { newestLedger, ledgers, added = 0 }: Pick<CursorReading, 'newestLedger' | 'ledgers' | 'added'>,
): boolean {
  if (ledgerId === newestLedger) return true;
  // A broker deletes the oldest ledgers first, so all later ledgers are listed if this one is.
  if (!Number.isFinite(added) || !ledgers.some((end) => end.ledgerId === ledgerId)) return false;
  const later = ledgers.filter((end) => end.ledgerId > ledgerId);
  // A broker counts an entry just before it lists that entry.
  return added > 1 + later.reduce((sum, { entryId }) => sum + Number(entryId) + 1, 0);
}

export class CursorHistory {
  /** True if others than this process may have acknowledged since the last check of the role. */
  isDisturbed = true;
  /**
   * True if the readings since that check have had no long pause, and show no entry that others have acknowledged. A cursor without
   * a backlog also moves when a broker replaces its ledger.
   */
  wasWatched = false;
  /** The last reading, with our acknowledgements since. */
  private known: PositionRanges;

  constructor(public last: CursorReading) {
    this.known = last.acknowledged;
  }

  /** True if others than this process have moved the cursor since the last reading, in either direction. */
  hasMoved(now: ClassicSide): boolean {
    return this.hasAdvanced(now) || entriesIn(now, withoutRanges(this.known, now.acknowledged)) > 0;
  }

  /** Notes the acknowledgements of this process. */
  wrote(ranges: PositionRanges): void {
    this.known = unionOf(this.known, ranges);
  }

  add(now: CursorReading): void {
    if (this.hasAdvanced(now)) {
      this.isDisturbed = true;
      this.wasWatched &&= this.hasPassedNoEntry(now);
    }
    this.known = now.acknowledged;
    this.last = now;
  }

  /** Notes that no consumer has acknowledged up to the last reading. */
  confirm(): void {
    this.isDisturbed = false;
    this.wasWatched = true;
  }

  private hasPassedNoEntry(now: CursorReading): boolean {
    const pauseMs = (now.atMs ?? Number.POSITIVE_INFINITY) - (this.last.atMs ?? 0);
    if (pauseMs > WATCHED_MS || !keepsLedgers(this.last, now)) return false;
    const fresh = withoutRanges(now.acknowledged, this.known);
    return entriesIn(this.last, fresh) === 0 && entriesIn(now, fresh) === 0;
  }

  private hasAdvanced(now: ClassicSide): boolean {
    // After a restore, the same positions can name other entries.
    if (!keepsLedgers(this.last, now)) return true;
    const fresh = withoutRanges(now.acknowledged, this.known);
    // A position also moves over the gap between two ledgers, but entries may have come and gone after the last reading.
    const hasDeleted = now.ledgers[0]?.ledgerId !== (this.last.ledgers[0]?.ledgerId ?? -1n);
    if (!hasDeleted) return entriesIn(now, fresh) > 0;
    return entriesIn(this.last, fresh) > 0 || withoutRanges(fresh, allOf(this.last)).length > 0;
  }
}
