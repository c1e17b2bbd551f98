/** Who has moved the cursor of one subscription in one partition. It compares each reading with the one before, and is kept only in memory. */
import type { SourcePosition } from '../../entry/index.js';
import { commonRanges, type PositionRanges, unionOf, withoutRanges } from '../position-ranges.js';
import { accountFor, type Interval } from './deliveries.js';
import { allOf, type ClassicSide, entriesIn, keepsLedgers, openOn, type Reading } from './twins.js';
import { UNUSED, type Usage } from './usage.js';

export interface CursorReading extends ClassicSide {
  /** A broker begins a new ledger when it loads a topic. */
  readonly newestLedger: bigint;
  /** The entries that were stored since the topic was loaded. */
  readonly added: number;
  /** The broker has given no entry after this position to a consumer. */
  readonly readUpTo: SourcePosition | undefined;
  /** The counters from before the cursor was read. */
  readonly usage: Usage;
}

export interface Circumstances extends Pick<Interval, 'isStandby'> {
  /** The counters from after the cursor was read. Without them, no acknowledgement counts as processed. */
  readonly counted: Usage | undefined;
  /** True if another process of isthmus may have acknowledged here since the last reading. */
  readonly hasOtherWriter: boolean;
  /** True if the cluster has not been read for a while. */
  readonly isAfterOutage: boolean;
}

/** A first reading accounts for all acknowledged entries or for none. It does not read more than these. */
const MAX_FIRST_ENTRIES = 20_000;
/** A broker that crashes loses the last second in which a cursor has moved. That second can belong to two readings. */
const RECENT_CHANGES = 2;

/** New acknowledgements. If it is not known who has made them, `uncounted` has the counters of the last two readings. */
interface Change {
  readonly ranges: PositionRanges;
  readonly uncounted?: { readonly earlier: Usage; readonly latest: Usage };
}

export class CursorHistory {
  /** The acknowledgements that consumers have made. */
  processed: PositionRanges = [];
  /** The entries that were acknowledged, and that an operator may have rewound. */
  rewound: PositionRanges = [];
  /** The entries whose acknowledgements the broker has failed to store. */
  unstored: PositionRanges = [];
  /** True if others than this process may have acknowledged since the last check of the role. */
  isDisturbed = true;
  last: CursorReading | undefined;
  /** The last reading, with our acknowledgements since. */
  private known: PositionRanges = [];
  private recent: readonly Change[] = [];
  /** Accounted positions at which the reader got no entry. They are markers if it later gets an entry of their ledger. */
  private unread: PositionRanges = [];
  /** See `Accounted`. */
  private provisional: PositionRanges = [];
  private spent = 0;
  private hasWritten = false;
  /** True if the cursor has advanced since the last counters. Newer ones then show acknowledgements from before the interval. */
  private hasOldCounters = false;

  /** True if others than this process have moved the cursor since the last reading. */
  hasMoved(now: ClassicSide): boolean {
    if (this.last === undefined || !keepsLedgers(this.last, now)) return true;
    return this.hasAdvanced(now) || entriesIn(now, withoutRanges(this.known, now.acknowledged)) > 0;
  }

  /** Notes the acknowledgements of this process. `ranges` is empty if their request has failed. */
  wrote(ranges: PositionRanges): void {
    this.hasWritten = true;
    this.remember({ ranges: withoutRanges(ranges, this.known) });
    this.known = unionOf(this.known, ranges);
  }

  /** Returns true if consumers have processed something. If a read fails, nothing has changed. */
  *add(now: CursorReading, circumstances: Circumstances): Reading<boolean> {
    const fresh = withoutRanges(now.acknowledged, this.known);
    const interval = this.intervalTo(now, circumstances);
    const accounted = interval && (yield* accountFor(now, fresh, interval));
    if (accounted !== undefined) {
      const ranges = unionOf(this.unread, accounted.ranges);
      this.processed = unionOf(this.processed, commonRanges(ranges, accounted.covered));
      this.unread = withoutRanges(ranges, accounted.covered).slice(-1);
    } else if (now.usage.acknowledgedAtMs === 0 && this.provisional.length > 0) {
      this.processed = withoutRanges(this.processed, this.provisional);
      this.unread = [];
    }
    this.provisional = accounted?.provisional ?? [];
    // A consumer that has left, or whose messages are all acknowledged, can acknowledge nothing more.
    const useless = entriesIn(now, openOn(now)) > 0 ? now.usage.departed : now.usage.delivered;
    const spent = interval?.spent ?? (this.isReset(now.usage) ? 0 : this.spent);
    this.spent = Math.max(spent + (accounted?.messages ?? 0), useless);
    this.forgetSkips(now);
    this.noteReopened(now, circumstances.isAfterOutage);
    if (this.hasAdvanced(now)) {
      this.isDisturbed = true;
      // A skip that a crash has undone must not be made again.
      if (this.last !== undefined) {
        const uncounted = { earlier: this.last.usage, latest: now.usage };
        this.remember(interval === undefined ? { ranges: fresh, uncounted } : { ranges: accounted?.ranges ?? [] });
      }
    }
    this.hasOldCounters = now.usage === this.last?.usage && (this.hasOldCounters || this.hasAdvanced(now));
    this.known = now.acknowledged;
    this.last = now;
    this.hasWritten = false;
    return accounted !== undefined;
  }

  private intervalTo(now: CursorReading, circumstances: Circumstances): Interval | undefined {
    const { counted: to, isStandby, hasOtherWriter, isAfterOutage } = circumstances;
    if (to === undefined) return undefined;
    const { last } = this;
    const needsWitness = this.hasWritten || this.hasOldCounters || hasOtherWriter || isAfterOutage;
    const end = { to, readUpToNow: now.readUpTo, needsWitness, isStandby };
    const sinceLoad = { from: UNUSED, spent: 0, readUpTo: undefined, isSinceLoad: true, ...end };
    if (last === undefined) {
      // The deliveries of deleted entries would account for others.
      const isComplete = now.added <= entriesIn(now, allOf(now));
      return isComplete && entriesIn(now, now.acknowledged) <= MAX_FIRST_ENTRIES ? sinceLoad : undefined;
    }
    if (this.isReset(to)) return sinceLoad;
    // A broker can keep the read position of a consumer that has left, but the next one gets the backlog from its start.
    const readUpTo = last.usage.hasConsumers || !to.hasConsumers ? last.readUpTo : undefined;
    return { from: last.usage, spent: this.spent, readUpTo, isSinceLoad: false, ...end };
  }

  /** A reset that goes unnoticed only makes the number of deliveries too low. */
  private isReset(usage: Usage): boolean {
    const before = this.last?.usage ?? UNUSED;
    return (['delivered', 'published', 'expired'] as const).some((name) => usage[name] < before[name]);
  }

  private hasAdvanced(now: ClassicSide): boolean {
    const fresh = withoutRanges(now.acknowledged, this.known);
    // A position also moves over the gap between two ledgers, but entries may have come and gone there.
    const hasDeleted = now.ledgers[0]?.ledgerId !== (this.last?.ledgers[0]?.ledgerId ?? -1n);
    return hasDeleted ? fresh.length > 0 : entriesIn(now, fresh) > 0;
  }

  private remember(change: Change): void {
    if (change.ranges.length > 0) this.recent = [...this.recent, change].slice(-RECENT_CHANGES);
  }

  /** The first counters after an uncounted change show whether an acknowledgement has moved the mark-delete position. */
  private forgetSkips({ usage, acknowledged, newestLedger }: CursorReading): void {
    const isComparable = newestLedger === this.last?.newestLedger;
    this.recent = this.recent.map((change) => {
      const { ranges, uncounted } = change;
      if (uncounted === undefined || uncounted.latest === usage) return change;
      const isSkip = isComparable && usage.advancedAtMs === uncounted.earlier.advancedAtMs;
      return { ranges: isSkip ? commonRanges(ranges, acknowledged.slice(1)) : ranges };
    });
  }

  private noteReopened(now: CursorReading, isAfterOutage: boolean): void {
    const reopened = withoutRanges(this.known, now.acknowledged);
    this.rewound = withoutRanges(this.rewound, now.acknowledged);
    this.unstored = withoutRanges(this.unstored, now.acknowledged);
    if (entriesIn(now, reopened) === 0) return;
    this.processed = withoutRanges(this.processed, reopened);
    // A broker stores a limited number of ranges after the mark-delete position. A rewind to that position leaves none.
    const beyondLimit = now.acknowledged.length > 1 ? this.known.slice(1) : [];
    const explained = unionOf(beyondLimit, isAfterOutage ? this.recent.flatMap(({ ranges }) => ranges) : []);
    const isReloaded = now.newestLedger !== this.last?.newestLedger;
    if (isReloaded && entriesIn(now, withoutRanges(reopened, explained)) === 0) {
      this.unstored = unionOf(this.unstored, reopened);
    } else {
      this.rewound = unionOf(this.rewound, reopened);
      this.unstored = [];
    }
  }
}
