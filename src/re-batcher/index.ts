/**
 * The re-batcher: divides a batch into parts, one for each segment and bucket of another cluster.
 *
 * `rebatch` keeps the bytes of each message and the order of each key. The same batch and layout always give the same parts, and
 * each part has an index, by which `isthmus/dedup-keys` recognises it. `testReBatcher` of `isthmus/testing` checks these laws.
 *
 * {@includeCode ../../examples/modules/re-batcher.ts}
 *
 * @packageDocumentation
 */
export { type Entry, joinBuffers, parseEntry } from '../core/entry/index.js';
export {
  type Part,
  type RebatchOptions,
  type Rectangle,
  type RemoteLayout,
  rebatch,
  type SourceSegment,
} from '../core/routing/index.js';
