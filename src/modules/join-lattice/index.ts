/**
 * The join lattice: combines the segment and bucket boundaries of several clusters.
 *
 * A `Shape` is the boundaries of a layout. `joinShapes` returns the coarsest shape that has every boundary of its arguments. The
 * join is commutative, associative and idempotent, so clusters reach the same shape without a leader. `testJoinLattice` of
 * `isthmus/testing` checks these laws.
 *
 * {@includeCode ../../../examples/modules/join-lattice.ts}
 *
 * @packageDocumentation
 */
export { IsthmusError, type IsthmusErrorCode, type IsthmusErrorOptions } from '../errors.js';
export type { Cell, Layout } from '../layout/index.js';
export type { HashRange } from '../ring/index.js';
export {
  equalShapes,
  formatShape,
  isAtLeastAsFine,
  joinShapes,
  parseShape,
  type Shape,
  shapeOf,
} from './shape.js';
