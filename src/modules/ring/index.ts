/** Hashes keys, and calculates with the hash ranges of segments and buckets. */
export * from './buckets.js';
export * from './hash.js';
export * from './key-bytes.js';
export * from './partition-hash.js';
export * from './range.js';
export * from './search.js';
