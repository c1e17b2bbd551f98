/**
 * The merge rule: decides when a cluster may remove a boundary that the join would otherwise keep for ever.
 *
 * A cluster gives each boundary that it no longer needs a cold mark. `nextShape` adds the boundaries that peers need, and merges
 * two segments only if they are siblings and no cluster needs their boundary. `testMergeRule` of `isthmus/testing` checks these
 * laws.
 *
 * {@includeCode ../../../examples/modules/merge-rule.ts}
 *
 * @packageDocumentation
 */

export { IsthmusError, type IsthmusErrorCode, type IsthmusErrorOptions } from '../errors.js';
export type { Shape } from '../join-lattice/index.js';
export { type NextShape, type NextShapeInput, nextShape, type PeerShape } from './next-shape.js';
export { type ColdMarks, NO_MARKS } from './peer-state.js';
export { siblingBoundaries } from './split-tree.js';
