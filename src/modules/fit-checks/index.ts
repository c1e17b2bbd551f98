/**
 * The fit checks: decide whether a batch can be copied to another cluster without opening it.
 *
 * A batch fits if one remote segment covers its source segment, and its keys lie in one bucket of that segment. `checkFit`
 * makes both checks on hashes, for any format. For Pulsar's entries, `choosePath` reads the hashes from the metadata, and `restamp`
 * writes the copy. `isthmus/re-batcher` divides a batch that does not fit. `testFitChecks` of `isthmus/testing` checks the laws.
 *
 * {@includeCode ../../../examples/modules/fit-checks.ts}
 *
 * @packageDocumentation
 */
export {
  type Codecs,
  type Crc32c,
  type Entry,
  type EntryBuffers,
  parseEntry,
  type RestampOptions,
  restamp,
  type Stamp,
} from '../entry/index.js';
export { IsthmusError, type IsthmusErrorCode, type IsthmusErrorOptions } from '../errors.js';
export { bucketHash, type HashRange, hashKey, segmentHash } from '../ring/index.js';
export {
  checkFit,
  type Fit,
} from './fit.js';
export {
  choosePath,
  type InspectedPath,
  type InspectOptions,
  inspectBatch,
  type Path,
  type PathOptions,
} from './path.js';
export type {
  RemoteLayout,
  RemoteSegments,
  SourceSegment,
} from './routes.js';
