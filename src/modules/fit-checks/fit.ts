/** The two fit checks, on hashes alone. They decide whether a batch of any format can be copied without opening it. */
import type { Stamp } from '../entry/index.js';
import { IsthmusError, show } from '../errors.js';
import type { Segment } from '../layout/index.js';
import { bucketIndex, type HashRange, isRingHash, RING_END } from '../ring/index.js';
import { type RemoteSegments, routesAt, sourceOfRange } from './routes.js';

/** Whether a batch is copied unopened to the remote segment `segmentId`, or which check has failed. */
export type Fit =
  | { readonly kind: 'verbatim'; readonly reason: 'fits'; readonly segmentId: number }
  | { readonly kind: 'rebatch'; readonly reason: 'segmentFit' | 'bucketFit' };

/** The stamp of a batch whose keys can be in any bucket. */
export const ANY_BUCKET: Stamp = { min: 0, max: RING_END };

/**
 * Decides whether a batch of any format can be copied unopened: one remote segment must cover `sourceRange`, the range of the
 * segment that stores the batch, and one of its buckets must contain `stamp`, the lowest and highest bucket hash of the batch.
 * Without a stamp, a batch fits only a segment with one bucket. Throws `invalidArgument` or `invalidLayout`.
 *
 * @example
 * ```ts
 * const fit = checkFit({ start: 0, end: 0x7fff }, remote, { min: 0x1200, max: 0x3400 });
 * if (fit.kind === 'verbatim') console.log(`copy it to segment ${fit.segmentId}`);
 * ```
 */
export function checkFit(sourceRange: HashRange, remote: RemoteSegments, stamp: Stamp = ANY_BUCKET): Fit {
  checkStamp(stamp);
  const source = sourceOfRange(sourceRange);
  return fitInto(routesAt(remote, sourceRange.start).cover(source), stamp);
}

export function checkStamp(stamp: Stamp): void {
  if (!isRingHash(stamp?.min) || !isRingHash(stamp.max) || stamp.min > stamp.max) {
    throw new IsthmusError('invalidArgument', `stamp is ${show(stamp)}: must have integers 0 <= min <= max <= 0xFFFF`);
  }
}

/** `cover` is the remote segment that gets all messages of the source segment, if there is one. */
export function fitInto(cover: Pick<Segment, 'segmentId' | 'entryBucketSplits'> | undefined, { min, max }: Stamp): Fit {
  if (cover === undefined) return { kind: 'rebatch', reason: 'segmentFit' };
  if (!isInOneBucket(cover.entryBucketSplits, min, max)) return { kind: 'rebatch', reason: 'bucketFit' };
  return { kind: 'verbatim', reason: 'fits', segmentId: cover.segmentId };
}

function isInOneBucket(splits: readonly number[], min: number, max: number): boolean {
  return splits.length === 0 || bucketIndex(splits, min) === bucketIndex(splits, max);
}
