/**
 * A ready store for `replicateCluster` in a file of SQLite. It needs no package.
 *
 * @packageDocumentation
 */
export type { BatchCodec, ReadOptions, ReadyStore, ReadyStoreOptions, RetentionOptions } from '../ready-store/index.js';
export { openSqliteStore } from './open.js';
