/**
 * Ranges of 16-bit hashes, 0x0000..0xFFFF, with their first and last hash. The segments of a topic divide all segment hashes
 * among them, and the buckets of a segment divide all bucket hashes.
 */
import { IsthmusError, type IsthmusErrorCode, show } from '../errors.js';

/** The first and the last hash of a range, both in 0..0xFFFF. */
export interface HashRange {
  readonly start: number;
  readonly end: number;
}

/** The highest value in the 16-bit hash space. */
export const RING_END = 0xffff;

/** The range of all hashes, 0..0xFFFF. */
export const FULL_RANGE: HashRange = Object.freeze({ start: 0, end: RING_END });

/** True for an integer in 0..0xFFFF. */
export function isRingHash(value: unknown): value is number {
  return typeof value === 'number' && (value & RING_END) === value;
}

/** True for a range of at least one hash. */
export function isRange(value: unknown): value is HashRange {
  const range = value as Partial<HashRange> | undefined;
  return isRingHash(range?.start) && isRingHash(range.end) && range.start <= range.end;
}

/** True when `outer` contains every hash of `inner`. */
export function covers(outer: HashRange, inner: HashRange): boolean {
  return outer.start <= inner.start && inner.end <= outer.end;
}

/** True when the ranges in `outer` together contain every hash of `inner`. These ranges may overlap, and may be in any order. */
export function coverTogether(outer: readonly HashRange[], inner: HashRange): boolean {
  let next = inner.start;
  for (const { start, end } of [...outer].sort((a, b) => a.start - b.start)) {
    if (start > next) break;
    next = Math.max(next, end + 1);
  }
  return next > inner.end;
}

/** True if at least one hash lies in both ranges. */
export function overlaps(a: HashRange, b: HashRange): boolean {
  return a.start <= b.end && b.start <= a.end;
}

/** The hashes that two ranges share. The ranges must overlap. */
export function intersection(a: HashRange, b: HashRange): HashRange {
  return { start: Math.max(a.start, b.start), end: Math.min(a.end, b.end) };
}

/** True if the hash lies in the range. Both ends belong to it. */
export function contains(range: HashRange, hash: number): boolean {
  return range.start <= hash && hash <= range.end;
}

/** True if both ranges have the same first and last hash. */
export function equalRanges(a: HashRange, b: HashRange): boolean {
  return a.start === b.start && a.end === b.end;
}

/**
 * When a range is divided into two halves, returns the first hash of the second half. The first half can be larger by one. The
 * range must have at least two hashes.
 */
export function midpoint(range: HashRange): number {
  return range.start + ((range.end - range.start) >> 1) + 1;
}

/** Divides a range at the given boundaries, which must ascend inside it. Each boundary is the first hash of a new range. */
export function cutRange(range: HashRange, boundaries: readonly number[]): HashRange[] {
  return [range.start, ...boundaries].map((start, i) => ({ start, end: (boundaries[i] ?? range.end + 1) - 1 }));
}

/** Formats a range as in segment names: `0000-7fff`. */
export function formatRange(range: HashRange): string {
  return `${range.start.toString(16).padStart(4, '0')}-${range.end.toString(16).padStart(4, '0')}`;
}

/** Throws unless the value is a range of at least one hash. `where` names the range in the error message. */
export function checkRange(value: unknown, where: string, code: IsthmusErrorCode): asserts value is HashRange {
  if (isRange(value)) return;
  throw new IsthmusError(code, `${where} is ${show(value)}: must have integers 0 <= start <= end <= 0xFFFF`);
}

/** Validates a hash range from external input, and returns a copy without unknown fields. */
export function parseRange(value: unknown, where: string, code: IsthmusErrorCode = 'invalidShape'): HashRange {
  checkRange(value, where, code);
  return { start: value.start, end: value.end };
}
