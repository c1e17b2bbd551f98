/**
 * Bucket boundaries: the start hash of every bucket of a segment except the first, in ascending order. A segment with one bucket
 * has no boundaries. Boundaries between segments are represented in the same way.
 */
import { checkInteger, IsthmusError, type IsthmusErrorCode, show } from '../errors.js';
import { type HashRange, RING_END } from './range.js';

/** The boundaries of `buckets` buckets of equal width. `buckets` is 1..65536. */
export function equalWidthSplits(buckets: number): number[] {
  checkInteger('bucket count', buckets, 1, RING_END + 1);
  return Array.from({ length: buckets - 1 }, (_, i) => Math.floor(((i + 1) * (RING_END + 1)) / buckets));
}

/** Returns the index of the bucket that contains a bucket hash. Has a fast path for buckets of equal width. */
export function bucketIndex(splits: readonly number[], hashB: number): number {
  const likely = (hashB * (splits.length + 1)) >>> 16;
  const isAfterStart = likely === 0 || (splits[likely - 1] as number) <= hashB;
  if (isAfterStart && (likely === splits.length || (splits[likely] as number) > hashB)) return likely;
  let low = 0;
  let high = splits.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((splits[middle] as number) <= hashB) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Returns the first and the last hash of a bucket. `index` is 0..splits.length. */
export function bucketRange(splits: readonly number[], index: number): HashRange {
  checkInteger('bucket index', index, 0, splits.length);
  const start = index === 0 ? 0 : (splits[index - 1] as number);
  const next = splits[index];
  return { start, end: next === undefined ? RING_END : next - 1 };
}

/** True for what `parseBoundaries` accepts. Callers that check many lists ask this first, and build a message only for a bad one. */
export function isBoundaryList(value: unknown): value is readonly number[] {
  if (!Array.isArray(value)) return false;
  let last = 0;
  for (const boundary of value as number[]) {
    if (!Number.isInteger(boundary) || boundary <= last) return false;
    last = boundary;
  }
  return last <= RING_END;
}

/** Validates and copies boundaries from external input. They must be strictly ascending integers in 1..0xFFFF. */
export function parseBoundaries(
  value: unknown,
  where: string,
  code: IsthmusErrorCode = 'invalidShape',
): readonly number[] {
  if (!Array.isArray(value)) {
    throw new IsthmusError(code, `${where} is ${show(value)}: must be an array of integers`);
  }
  let last = 0;
  for (const boundary of value as unknown[]) {
    if (!Number.isInteger(boundary) || (boundary as number) <= last || (boundary as number) > RING_END) {
      throw new IsthmusError(
        code,
        `${where} holds ${show(boundary)} after ${last}: must be strictly ascending integers in 1..0xFFFF`,
      );
    }
    last = boundary as number;
  }
  return [...(value as number[])];
}

/** The sorted union of two sorted boundary lists. If one list contains the other, returns that list without copying it. */
export function unionBoundaries(a: readonly number[], b: readonly number[]): readonly number[] {
  if (a === b || b.length === 0) return a;
  if (a.length === 0) return b;
  const union: number[] = [];
  let i = 0;
  let j = 0;
  while (i < a.length || j < b.length) {
    const x = i < a.length ? (a[i] as number) : Number.POSITIVE_INFINITY;
    const y = j < b.length ? (b[j] as number) : Number.POSITIVE_INFINITY;
    union.push(Math.min(x, y));
    if (x <= y) i++;
    if (y <= x) j++;
  }
  if (union.length === a.length) return a;
  return union.length === b.length ? b : union;
}

export function equalBoundaries(a: readonly number[], b: readonly number[]): boolean {
  return a === b || (a.length === b.length && a.every((boundary, i) => boundary === b[i]));
}
