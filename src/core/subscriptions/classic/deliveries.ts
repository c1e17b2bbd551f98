/** Decides whether the deliveries of a broker account for new acknowledgements. Only then do they count as processed by consumers. */
import { isAfter, positionBefore, type SourcePosition } from '../../entry/index.js';
import { type PositionRanges, type Range, unionOf, withoutRanges } from '../position-ranges.js';
import { type ClassicSide, entriesIn, type Reading, readRanges } from './twins.js';
import type { Usage } from './usage.js';

/** A producer whose clock is further ahead than this only causes a doubt. */
const CLOCK_SKEW_MS = 1_000;
/** If arriving consumers hold more entries than these, they are not read, and that round has no evidence. */
const MAX_HELD_ENTRIES = 20_000;

/** The time between two readings of a cursor. */
export interface Interval {
  /** The counters before the first reading, and after the second. */
  readonly from: Usage;
  readonly to: Usage;
  /** The deliveries that earlier acknowledgements have used up, or that no consumer can acknowledge any more. */
  readonly spent: number;
  /** At the first reading, no consumer held an entry after this position. */
  readonly readUpTo: SourcePosition | undefined;
  /** The same, at the second reading. */
  readonly readUpToNow: SourcePosition | undefined;
  /** If true, only a consumer that is still connected counts, because the traces of one that has left can be misleading. */
  readonly needsWitness: boolean;
  /** True if another cluster is or may be the active one, so that a consumer which has already left counts as a visitor. */
  readonly isStandby: boolean;
  /** True if the interval began when the broker loaded the topic. */
  readonly isSinceLoad: boolean;
}

export interface Accounted {
  /** The part of the new acknowledgements that consumers have made. */
  readonly ranges: PositionRanges;
  /** The positions that the reader has covered. It leaves out a ledger that is deleted meanwhile, and the last markers. */
  readonly covered: PositionRanges;
  readonly messages: number;
  /** The part of `ranges` that no longer counts if the next reading shows that the consumer was only a visitor. */
  readonly provisional?: PositionRanges;
}

/** Undefined if none of the `fresh` acknowledgements is accounted for. */
export function* accountFor(
  side: ClassicSide,
  fresh: PositionRanges,
  interval: Interval,
): Reading<Accounted | undefined> {
  const { from, to, needsWitness } = interval;
  const isWitnessed = to.acknowledgedAtMs > from.acknowledgedAtMs;
  const hasLeft = to.departed > from.departed && !needsWitness;
  if ((!isWitnessed && !hasLeft) || entriesIn(side, fresh) === 0) return undefined;
  const hasArrived = isWitnessed && from.acknowledgedAtMs === 0;
  const held = hasArrived ? yield* countHeld(side, interval) : 0;
  // A broker sets the time of an advance a little late, so the witness must do without it.
  const hasAdvanced = (isWitnessed || to.advancedAtMs > from.advancedAtMs) && to.expired === from.expired;
  const all = hasAdvanced ? yield* count(side, fresh, interval, held) : undefined;
  // An expiry, an eviction and a skip move only the mark-delete position, so the acknowledgements after it are tried alone.
  const prefix = side.acknowledged.slice(0, 1).filter(([after]) => after === undefined);
  const afterPrefix = withoutRanges(fresh, prefix);
  if (all === undefined) return yield* count(side, afterPrefix, interval, held);
  if (!interval.isStandby) return all;
  // A visitor that has acknowledged a part, with a skip of the rest, leaves the same counters as one that has acknowledged all.
  return isWitnessed ? { ...all, provisional: withoutRanges(fresh, afterPrefix) } : { ...all, ranges: afterPrefix };
}

/**
 * The messages that consumers have newly got, and not acknowledged. A consumer that arrives fills its queue, and those deliveries
 * must not account for entries that an operator or another process of isthmus has taken out of the backlog just before.
 */
function* countHeld(side: ClassicSide, { readUpTo, readUpToNow }: Interval): Reading<number> {
  if (readUpToNow === undefined || !isAfter(readUpToNow, readUpTo)) return 0;
  const held = withoutRanges([[readUpTo, readUpToNow]], side.acknowledged);
  if (entriesIn(side, held) > MAX_HELD_ENTRIES) return Number.POSITIVE_INFINITY;
  let messages = 0;
  yield* readRanges(side, held, (_, { metadata: { numMessagesInBatch = 1, deliverAtMs } }) => {
    // A broker reads past a delayed message without delivering it.
    if (deliverAtMs === undefined) messages += numMessagesInBatch;
    return true;
  });
  return messages;
}

/** The counters count messages and a cursor counts entries, so the entries have to be read. */
function* count(
  side: ClassicSide,
  ranges: PositionRanges,
  interval: Interval,
  held: number,
): Reading<Accounted | undefined> {
  const { from, to, spent, readUpTo, isSinceLoad } = interval;
  const lastAckMs = Math.max(to.acknowledgedAtMs, to.advancedAtMs);
  const covered = new Map<bigint, Range>();
  let messages = 0;
  let newlyRead = held;
  const stoppedAt = yield* readRanges(
    side,
    ranges,
    (_, { metadata: { numMessagesInBatch = 1, publishTimeMs } }, at) => {
      messages += numMessagesInBatch;
      if (isAfter(at, readUpTo)) newlyRead += numMessagesInBatch;
      covered.set(at.ledgerId, [positionBefore({ ...at, entryId: 0n }), at]);
      // Redeliveries add up over a long time, and could hide a backlog that was cleared after the consumers had stopped.
      const isLate =
        isSinceLoad && publishTimeMs > lastAckMs + CLOCK_SKEW_MS && !isAfter(at, side.acknowledged[0]?.[1]);
      return !isLate && messages <= to.delivered - spent && newlyRead <= to.delivered - from.delivered;
    },
  );
  if (stoppedAt !== undefined || messages === 0) return undefined;
  return { ranges, covered: unionOf([...covered.values()], []), messages };
}
