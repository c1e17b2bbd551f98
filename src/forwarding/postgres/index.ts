/** PostgreSQL as the destination of `forwardTopic`. `src/postgres.ts` publishes it. */
export { binaryArray } from './binary-array.js';
export { openPostgresDestination } from './open.js';
export type {
  PostgresDestinationOptions,
  PostgresPool,
  PostgresSource,
  StoredShard,
} from './options.js';
