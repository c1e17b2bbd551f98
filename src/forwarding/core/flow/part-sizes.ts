/** How much of a read each of its parts counts toward `maxJoinedBytes`. */

import { checkInteger } from '../../../modules/errors.js';
import { refuse } from '../contract/checks.js';

/**
 * How a part counts if the sizes of its records are unknown. One part can have nearly all bytes of a read, however few
 * its records are, so only `wholeRead` keeps a limit for certain. But it makes writes smaller with each added segment.
 */
export type UnknownSize = 'wholeRead' | 'byCount';

/** Returns undefined unless each record has a size. A wrapper that filters a read may pass on the sizes unfiltered. */
export function checkedSizes(recordBytes: readonly number[] | undefined, count: number): readonly number[] | undefined {
  if (recordBytes === undefined) return undefined;
  if (!Array.isArray(recordBytes)) refuse('recordBytes of a read', recordBytes, 'must be a list');
  if (recordBytes.length !== count) return undefined;
  for (const bytes of recordBytes) checkInteger('a size in recordBytes', bytes);
  return recordBytes;
}

/** Divides the bytes of a read in proportion to the weights of its parts. */
export function shareBytes(bytes: number, weights: readonly number[]): number[] {
  const total = weights.reduce((sum, weight) => sum + weight, 0);
  return weights.map((weight) => (total === 0 ? bytes : Math.ceil((bytes * weight) / total)));
}
