/**
 * A new segment has one watermark for all its keys, so it must take the lowest one of its parents. Floors say what the parents have
 * stored after that position. They outlast the parents, which may be pruned before a replicator asks them.
 */
import {
  copyPosition,
  formatSourcePosition,
  isAfter,
  isSameEntry,
  parseSourcePosition,
  type SourcePosition,
} from '../entry/index.js';
import { checkInteger, IsthmusError, show } from '../errors.js';
import { covers, type HashRange, parseRange, withoutIncluded } from '../ring/index.js';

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

export function copyFloor(floor: DedupFloor): DedupFloor {
  return {
    ...floor,
    range: { start: floor.range.start, end: floor.range.end },
    watermark: copyPosition(floor.watermark),
    ...(floor.incomplete && { incomplete: floor.incomplete.map(copyPosition) }),
  };
}

export function formatFloors(floors: readonly DedupFloor[]): unknown {
  return floors.map((floor) => ({
    ...floor,
    range: { ...floor.range },
    watermark: formatSourcePosition(floor.watermark),
    ...(floor.incomplete && { incomplete: floor.incomplete.map(formatSourcePosition) }),
  }));
}

/** Throws an `IsthmusError` for a malformed value. */
export function parseFloors(json: unknown): readonly DedupFloor[] {
  return listOf<Record<string, unknown> | null>('floors', json).map((floor) => {
    const { range, watermark, incomplete, checksum } = floor ?? {};
    return {
      range: parseRange(range, 'the range of a floor'),
      watermark: parseSourcePosition(watermark as string),
      ...(incomplete !== undefined && { incomplete: parseIncomplete(incomplete) }),
      ...(checksum !== undefined && { checksum: checkInteger('checksum', checksum, 0, 2 ** 32 - 1) }),
    };
  });
}

export function parseIncomplete(json: unknown): readonly SourcePosition[] {
  return listOf<string>('incomplete', json).map(parseSourcePosition);
}

function listOf<Item>(name: string, json: unknown): readonly Item[] {
  if (Array.isArray(json)) return json;
  throw new IsthmusError('invalidState', `${name} is ${show(json)}: must be a list`);
}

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
  return withoutIncluded(floors, includes);
}

/** True if a floor has the whole chunked message that begins at `first`, provided that its key is in the floor's range. */
export function hasWholeMessage({ watermark, incomplete = [] }: DedupFloor, first: SourcePosition): boolean {
  return !isAfter(first, watermark) && !incomplete.some((one) => isSameEntry(one, first));
}

function includes(outer: DedupFloor, inner: DedupFloor): boolean {
  if (!covers(outer.range, inner.range) || isAfter(inner.watermark, outer.watermark)) return false;
  return !outer.incomplete?.some((first) => hasWholeMessage(inner, first));
}
