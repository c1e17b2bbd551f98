/**
 * Decides to which remote segments an entry goes. Most entries are copied unchanged. A batch whose keys belong to several remote
 * segments or buckets is divided into smaller batches, which is called re-batching.
 */
export * from './directions.js';
export * from './placement.js';
export * from './write-entries.js';
