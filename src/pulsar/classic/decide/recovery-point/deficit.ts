/** Finds out why a long backlog is smaller on the standby, without reading all of it. */

import type { SourcePosition } from '../../../../modules/entry/index.js';
import {
  commonRanges,
  type PositionRanges,
  prefixOf,
  runsIn,
  unionOf,
  withoutRanges,
} from '../../../../supervisor/core/subscriptions/index.js';
import { type ClassicSide, entriesIn, isMeantFor, openOn, type Reading, readRanges, sample } from '../sync/twins.js';

/** A part of the source's backlog with at most this number of entries is read. */
const PART_ENTRIES = 200;
const MAX_READS = 40;
/** With more acknowledged entries within the standby's backlog, the reads would not suffice. Those entries are sampled at some places. */
const MARKERS = { many: 2_000, places: 8, entries: 100 };

/**
 * True if the standby lacks only as many of the `expected` entries as are markers, or not meant for it. A copy names its original, so
 * it divides both backlogs at the same message. Only a half that is smaller on the standby is examined further.
 */
export function* isDeficitExplained(
  source: ClassicSide,
  expected: PositionRanges,
  standby: ClassicSide,
): Reading<boolean> {
  const parts = [{ here: expected, there: unionOf(openOn(standby), yield* markersOn(standby)) }];
  let reads = 0;
  for (const { here, there } of parts) {
    const [stored, copies] = [entriesIn(source, here), entriesIn(standby, there)];
    if (stored <= copies) continue;
    if (++reads > MAX_READS) return false;
    const later = stored > PART_ENTRIES ? withoutRanges(there, upTo(entryAt(standby, there, copies / 2))) : [];
    const copy = (yield* sample(standby, later)).find(({ cluster }) => cluster === source.cluster);
    if (copy !== undefined) {
      const [original, at] = [upTo(copy.position), upTo(copy.at)];
      parts.push(
        { here: commonRanges(here, original), there: commonRanges(there, at) },
        { here: withoutRanges(here, original), there: withoutRanges(there, at) },
      );
      continue;
    }
    const open = entriesIn(standby, commonRanges(there, openOn(standby)));
    if (stored > PART_ENTRIES || !(yield* hasAtMost(open, source, here, standby.cluster))) return false;
  }
  return true;
}

/**
 * A replicated subscription of Pulsar writes several markers each second. Both clusters store them, but only the mirror acknowledges them.
 * Returns the acknowledged entries within a backlog if they are many, and no sample of them has a message.
 */
function* markersOn(standby: ClassicSide): Reading<PositionRanges> {
  const passed = passedOn(standby);
  const count = entriesIn(standby, passed);
  if (count <= MARKERS.many) return [];
  const step = (count - 1 - MARKERS.entries) / (MARKERS.places - 1);
  for (let place = 0; place < MARKERS.places; place++) {
    const before = upTo(entryAt(standby, passed, place * step));
    const through = upTo(entryAt(standby, passed, place * step + MARKERS.entries));
    const message = yield* readRanges(standby, commonRanges(passed, withoutRanges(through, before)), () => false);
    if (message !== undefined) return [];
  }
  return passed;
}

/** The acknowledged positions after the first unacknowledged one. */
export function passedOn({ acknowledged }: ClassicSide): PositionRanges {
  return withoutRanges(acknowledged, upTo(prefixOf(acknowledged)));
}

function* hasAtMost(copies: number, source: ClassicSide, ranges: PositionRanges, to: string): Reading<boolean> {
  let owed = 0;
  const stoppedAt = yield* readRanges(source, ranges, (_, entry) => !isMeantFor(to, entry) || ++owed <= copies);
  return stoppedAt === undefined;
}

function upTo(position: SourcePosition | undefined): PositionRanges {
  return position === undefined ? [] : [[undefined, position]];
}

function entryAt(side: ClassicSide, ranges: PositionRanges, index: number): SourcePosition | undefined {
  let left = BigInt(Math.floor(index));
  for (const { ledgerId, first, last } of runsIn(ranges, side.ledgers)) {
    if (left <= last - first) return { ledgerId, entryId: first + left };
    left -= last - first + 1n;
  }
  return undefined;
}
