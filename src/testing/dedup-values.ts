/** Random values of the dedup window. */
import * as fc from 'fast-check';
import type { Offer } from '../modules/dedup-keys/index.js';
import { comparePositions } from '../modules/entry/index.js';
import { type HashRange, RING_END } from '../modules/ring/index.js';
import { arbSourcePosition } from './positions.js';

/** Hashes at the usual boundaries of segments and buckets are common. */
const arbHash = () =>
  fc.oneof(fc.constantFrom(0, 0x3fff, 0x4000, 0x7fff, 0x8000, RING_END), fc.integer({ min: 0, max: RING_END }));

/** A range of hashes, often with its ends at the usual boundaries of segments and buckets. */
export function arbHashRange(): fc.Arbitrary<HashRange> {
  return fc.tuple(arbHash(), arbHash()).map((ends) => ({ start: Math.min(...ends), end: Math.max(...ends) }));
}

/** The fields of a send that a dedup window reads. `previous` and `completeTo` come before the position, and `lowestHash` is within its part. */
export function arbOffer(): fc.Arbitrary<Offer> {
  const fields = {
    position: arbSourcePosition(),
    previous: arbSourcePosition(),
    completeTo: fc.option(arbSourcePosition({ parts: 'never' })),
    lowestHash: arbHash(),
    sourceRange: arbHashRange(),
  };
  return fc
    .record(fields, { requiredKeys: ['position'] })
    .map(({ position, previous, completeTo, lowestHash, sourceRange }) => ({
      position,
      previous: previous && comparePositions(previous, position) < 0 ? previous : undefined,
      completeTo: completeTo && (comparePositions(completeTo, position) < 0 ? completeTo : undefined),
      lowestHash: lowestHash && Math.min(lowestHash, position.part ?? RING_END),
      sourceRange,
    }));
}
