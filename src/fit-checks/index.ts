/**
 * The fit checks: decide whether a stored entry can be copied to another cluster without opening it.
 *
 * A batch fits if one remote segment covers its source segment, and its keys lie in one bucket of that segment. `choosePath`
 * makes both checks from the metadata alone. `restamp` writes the copy of an entry that fits; `isthmus/re-batcher` divides one
 * that does not. `testFitChecks` of `isthmus/testing` checks the laws.
 *
 * {@includeCode ../../examples/modules/fit-checks.ts}
 *
 * @packageDocumentation
 */
export { type Entry, parseEntry, type RestampOptions, restamp } from '../core/entry/index.js';
export {
  choosePath,
  inspectBatch,
  type Path,
  type PathOptions,
  type RemoteLayout,
  type SourceSegment,
} from '../core/routing/index.js';
