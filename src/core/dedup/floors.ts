/**
 * A new segment has one watermark for all its keys, so it must take the lowest one of its parents. Floors say what the parents have
 * stored after that position. They outlast the parents, which may be pruned before a replicator asks them.
 */
import { isAfter, isSameEntry, type SourcePosition } from '../entry/index.js';
import { checkInteger } from '../errors.js';
import { list, optional, plain, position, record } from '../forms/index.js';
import { covers, type HashRange, parseRange } from '../ring/index.js';

/** The messages of one producer that an earlier segment has stored. A replicator must not send them again. */
export interface DedupFloor {
  /** The range of that segment. The floor says nothing about other keys. */
  readonly range: HashRange;
  /** The last source position that it has stored. */
  readonly watermark: SourcePosition;
  /** The first chunk of each chunked message that it has only in part. These messages must be sent again in full. */
  readonly incomplete?: readonly SourcePosition[] | undefined;
  /** The checksum of the source entry at `watermark`, if it is known. */
  readonly checksum?: number | undefined;
}

export const POSITIONS = list(position);

export const FLOORS = list(
  record<DedupFloor>({
    range: plain(parseRange),
    watermark: position,
    incomplete: optional(POSITIONS),
    checksum: optional(plain((json, where) => checkInteger(where, json, 0, 2 ** 32 - 1, 'invalidState'))),
  }),
);

/** The floors that a watermark has not reached; undefined if there are none. */
export function floorsAfter(
  floors: readonly DedupFloor[],
  watermark: SourcePosition | undefined,
): readonly DedupFloor[] | undefined {
  const kept = floors.filter((floor) => isAfter(floor.watermark, watermark));
  return kept.length === 0 ? undefined : kept;
}

/** Leaves out each floor that another one includes. Of equal floors, the first stays. */
export function distinctFloors(floors: readonly DedupFloor[]): readonly DedupFloor[] {
  let kept: DedupFloor[] = [];
  for (const floor of floors) {
    if (kept.some((other) => includes(other, floor))) continue;
    kept = [...kept.filter((other) => !includes(floor, other)), floor];
  }
  return kept;
}

/** True if a floor has the whole chunked message that begins at `first`, provided that its key is in the floor's range. */
export function hasWholeMessage({ watermark, incomplete = [] }: DedupFloor, first: SourcePosition): boolean {
  return !isAfter(first, watermark) && !incomplete.some((one) => isSameEntry(one, first));
}

function includes(outer: DedupFloor, inner: DedupFloor): boolean {
  if (!covers(outer.range, inner.range) || isAfter(inner.watermark, outer.watermark)) return false;
  return !outer.incomplete?.some((first) => hasWholeMessage(inner, first));
}
