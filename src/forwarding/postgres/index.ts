/** PostgreSQL as the destination of `forwardTopic`. `src/postgres.ts` publishes it. */
export type { PostgresPool } from '../../platform/ports/index.js';
export { binaryArray } from './binary-array.js';
export { openPostgresDestination } from './open.js';
export type {
  PostgresDestinationOptions,
  PostgresSource,
  StoredShard,
} from './options.js';
