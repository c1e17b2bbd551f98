/** Only boundaries between siblings and between buckets can have cold marks. */
import * as fc from 'fast-check';
import type { Shape } from '../modules/join-lattice/index.js';
import { siblingBoundaries } from '../modules/merge-rule/index.js';
import type { BucketMarks, ColdMarks } from '../modules/merge-rule/internal.js';

/** Random cold marks: boundaries of these segments and buckets that the cluster does not need. Often there are none. */
export function arbColdMarks(shape: Shape, base?: readonly number[]): fc.Arbitrary<ColdMarks> {
  const buckets = shape.cells.map(({ range, entryBucketSplits }): fc.Arbitrary<BucketMarks | undefined> => {
    const marks = fc.subarray([...entryBucketSplits]).map((boundaries) => ({ range, boundaries }));
    return fc.option(marks, { nil: undefined });
  });
  return fc.record({
    segments: fc.subarray(siblingBoundaries(shape, base)),
    buckets: fc.tuple(...buckets).map((marks) => marks.filter((mark) => mark !== undefined)),
  });
}
