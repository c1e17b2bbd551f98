/** Splits, merges and removes the segments of a topic on one cluster, and compares a layout with an earlier one. */

export { type NewSegment, replaceSegments } from './assemble.js';
export { hasShape, requireShape } from './checks.js';
export * from './create.js';
export * from './equal-width.js';
export * from './find.js';
export * from './gc-gate.js';
export {
  dividedCount,
  type MergeOptions,
  mergeSegments,
  pruneSegment,
  rebucketSegment,
  rolloverSegments,
  type SplitOptions,
  splitSegment,
  summedCount,
} from './mutate.js';
export * from './record.js';
export * from './segment.js';
export * from './succession.js';
