/** Counts what one partition of a standby keeps beyond the backlog of the source. It needs no cause, and reads nothing. */

import { isAfter, lowestPosition, type SourcePosition } from '../../../../modules/entry/index.js';
import {
  commonRanges,
  type PositionRanges,
  runsIn,
  withoutRanges,
} from '../../../../supervisor/core/subscriptions/index.js';
import type { StandbyPass } from './pass.js';
import { type ClassicSide, type ClassicSource, entriesIn, openOn } from './twins.js';

/** Each message of the standby up to `judged` is on the source up to `end`, or is not on its way there. */
export interface Cut {
  readonly judged: SourcePosition | undefined;
  readonly end: SourcePosition | undefined;
}

export function upTo(position: SourcePosition | undefined): PositionRanges {
  return position === undefined ? [] : [[undefined, position]];
}

/** Undefined while a third cluster may still send the source a message that the standby has. */
export function cutOf(source: ClassicSource, standby: string, { latest, judgedUpTo }: StandbyPass): Cut | undefined {
  const { sent, receivers = [] } = source;
  for (const [origin, last] of latest) {
    if (origin === source.cluster || origin === standby) continue;
    if (sent.has(origin) ? isAfter(last, sent.get(origin)) : receivers.includes(origin)) return undefined;
  }
  const judged = sent.has(standby) ? lowestPosition([judgedUpTo, sent.get(standby)]) : judgedUpTo;
  return { judged, end: source.ledgers.at(-1) };
}

/**
 * Adds the messages without a twin, and the other entries by which the standby's backlog exceeds that of the source. With the `cut` of an
 * earlier round, new traffic hides none of those. A partly acknowledged batch is in both backlogs, and a pass does not judge the entries
 * after an open transaction.
 */
export function surplusOf(source: ClassicSide, standby: ClassicSide, pass: StandbyPass, cut: Cut | undefined): number {
  const open = commonRanges(pass.openOn(standby), upTo(cut?.judged));
  const kept = withoutRanges(withoutRanges(open, pass.unproven.ranges), pass.secondCopies);
  const owed = commonRanges(openOn(source), upTo(cut?.end));
  return pass.unproven.messagesOn(standby) + Math.max(0, entriesIn(standby, kept) - entriesIn(source, owed));
}

/** The last of the oldest entries in some ranges. `share` is their part of all, and is rounded up. */
export function endOfOldest(side: ClassicSide, ranges: PositionRanges, share: number): SourcePosition | undefined {
  let left = BigInt(Math.ceil(share * entriesIn(side, ranges)));
  for (const { ledgerId, first, last } of runsIn(ranges, side.ledgers)) {
    if (first + left - 1n <= last) return { ledgerId, entryId: first + left - 1n };
    left -= last - first + 1n;
  }
  return undefined;
}
