/**
 * PostgreSQL as the destination of `forwardTopic`, or as the storage of `openBroker`.
 * Any number of stateless processes can share one database. Needs the package `pg`.
 *
 * @packageDocumentation
 */

export type {
  PostgresDestinationOptions,
  PostgresPool,
  PostgresSource,
  StoredShard,
} from './forwarding/postgres/index.js';
export { binaryArray, openPostgresDestination } from './forwarding/postgres/index.js';
export {
  openPostgresStorage,
  type PostgresPoolOptions,
  type PostgresStorage,
  type PostgresStorageOptions,
} from './supervisor/adapters/postgres/index.js';
