/**
 * A ready store for `replicateCluster` on PostgreSQL. It needs the package `pg`.
 *
 * @packageDocumentation
 */

export type { PostgresPool } from '../../platform/ports/index.js';
export type { BatchCodec, ReadOptions, ReadyStore, ReadyStoreOptions, RetentionOptions } from '../ready-store/index.js';
export { openPostgresStore } from './open.js';
export type {
  PostgresAppendOptions,
  PostgresClient,
  PostgresStore,
  PostgresStoreOptions,
  StoredCopies,
} from './types.js';
