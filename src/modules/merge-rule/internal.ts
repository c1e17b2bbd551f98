/** The names that other folders need beside the published ones. */

export {
  both,
  checkMarks,
  equalMarks,
  marksDownTo,
  standingMarks,
  uniteMarks,
  without,
  withoutMarks,
} from './marks.js';
export {
  DEFAULT_BUCKET_LIMIT,
  demandedBoundaries,
  mergeAt,
  type NextShape,
  type NextShapeInput,
  nextShape,
  type ShapeDifference,
  withAdded,
} from './next-shape.js';
export {
  type BucketMarks,
  type Caps,
  type ColdMarks,
  isNewer,
  NO_MARKS,
  type PeerState,
  PROTOCOL_VERSION,
} from './peer-state.js';
export { type SplitNode, splitTree } from './split-tree.js';
