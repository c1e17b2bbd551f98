/** The names that other folders need beside the published ones. */

export { ANY_BUCKET, checkStamp, fitInto } from './fit.js';
export {
  entryPartitionHash,
  HashSurvey,
  type MoveOptions,
  messagePartitionHash,
  needsHash,
  type Partitioner,
  partitionCountOf,
  partitionerOf,
} from './partitions.js';
export { choosePath, inspectBatch, type Path, type PathOptions, type SkipReason, skipReason } from './path.js';
export {
  checkRectangles,
  coversMessage,
  formatResidue,
  type PartitionHasher,
  parseResidue,
  type Rectangle,
  type Residue,
} from './rectangle.js';
export {
  checkSource,
  entryKeyHash,
  messageKeyHash,
  type RemoteLayout,
  type RemoteSegments,
  Routes,
  routesAt,
  routesOf,
  type SourceSegment,
  sourceOfRange,
  unkeyedPlace,
} from './routes.js';
