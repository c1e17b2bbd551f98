/** Finds out why a long backlog is smaller on the standby, without reading all of it. */

import { commonRanges, type PositionRanges, runsIn, withoutRanges } from '../../../core/subscriptions/index.js';
import type { SourcePosition } from '../../../modules/entry/index.js';
import { type ClassicSide, entriesIn, isMeantFor, openOn, type Reading, readRanges, sample } from '../sync/twins.js';

/** A part of the source's backlog with at most this number of entries is read. */
const PART_ENTRIES = 200;
const MAX_READS = 40;

/**
 * True if the standby lacks only as many of the `expected` entries as are markers, or not meant for it. A copy names its original, so
 * it divides both backlogs at the same message. Only a half that is smaller on the standby is examined further.
 */
export function* isDeficitExplained(
  source: ClassicSide,
  expected: PositionRanges,
  standby: ClassicSide,
): Reading<boolean> {
  const parts = [{ here: expected, there: openOn(standby) }];
  let reads = 0;
  for (const { here, there } of parts) {
    const [stored, copies] = [entriesIn(source, here), entriesIn(standby, there)];
    if (stored <= copies) continue;
    if (++reads > MAX_READS) return false;
    const later = stored > PART_ENTRIES ? withoutRanges(there, upTo(middleOf(standby, there))) : [];
    const copy = (yield* sample(standby, later)).find(({ cluster }) => cluster === source.cluster);
    if (copy !== undefined) {
      const [original, at] = [upTo(copy.position), upTo(copy.at)];
      parts.push(
        { here: commonRanges(here, original), there: commonRanges(there, at) },
        { here: withoutRanges(here, original), there: withoutRanges(there, at) },
      );
    } else if (stored > PART_ENTRIES || !(yield* hasAtMost(copies, source, here, standby.cluster))) return false;
  }
  return true;
}

function* hasAtMost(copies: number, source: ClassicSide, ranges: PositionRanges, to: string): Reading<boolean> {
  let owed = 0;
  const stoppedAt = yield* readRanges(source, ranges, (_, entry) => !isMeantFor(to, entry) || ++owed <= copies);
  return stoppedAt === undefined;
}

function upTo(position: SourcePosition | undefined): PositionRanges {
  return position === undefined ? [] : [[undefined, position]];
}

function middleOf(side: ClassicSide, ranges: PositionRanges): SourcePosition | undefined {
  let left = BigInt(Math.floor(entriesIn(side, ranges) / 2));
  for (const { ledgerId, first, last } of runsIn(ranges, side.ledgers)) {
    if (left <= last - first) return { ledgerId, entryId: first + left };
    left -= last - first + 1n;
  }
  return undefined;
}
