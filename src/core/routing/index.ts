/**
 * Decides to which remote segments an entry goes. Most entries are copied unchanged. A batch whose keys belong to several remote
 * segments or buckets is divided into smaller batches, which is called re-batching.
 */
export * from './directions.js';
export { checkFit, type Fit } from './fit.js';
export type { PartOptions } from './part.js';
export * from './partitions.js';
export * from './path.js';
export * from './placement.js';
export * from './plan-parts.js';
export * from './rebatch.js';
export * from './rectangle.js';
export {
  entryKeyHash,
  messageKeyHash,
  type RemoteLayout,
  type RemoteSegments,
  type Routes,
  routesOf,
  type SourceSegment,
} from './routes.js';
export * from './write-entries.js';
