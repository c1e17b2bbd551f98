/**
 * The re-batcher: divides a batch into parts, one for each segment and bucket of another cluster.
 *
 * `planParts` decides on hashes, for any format, which message goes into which part. It keeps the order of each key. The same
 * batch and layout always give the same parts, and each part has an index, by which `isthmus/dedup-keys` recognises it. For
 * Pulsar's entries, `rebatch` also opens the batch and writes the parts. `testReBatcher` of `isthmus/testing` checks the laws.
 *
 * {@includeCode ../../../examples/modules/re-batcher.ts}
 *
 * @packageDocumentation
 */
export { type Codecs, type Crc32c, type Entry, type EntryBuffers, joinBuffers, parseEntry } from '../entry/index.js';
export { IsthmusError, type IsthmusErrorCode, type IsthmusErrorOptions } from '../errors.js';
export type {
  Rectangle,
  RemoteLayout,
  RemoteSegments,
  SourceSegment,
} from '../fit-checks/internal.js';
export { bucketHash, type HashRange, hashKey, segmentHash } from '../ring/index.js';
export {
  type IsTooLarge,
  type MessageHashes,
  type PlannedPart,
  type PlanPartsOptions,
  planParts,
} from './plan-parts.js';
export {
  type Part,
  type RebatchOptions,
  rebatch,
} from './rebatch.js';
