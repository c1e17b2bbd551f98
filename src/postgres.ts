/**
 * PostgreSQL as the destination of `forwardTopic`, or as the storage of `openBroker`.
 * Any number of stateless processes can share one database. Needs the package `pg`.
 *
 * @packageDocumentation
 */
export { binaryArray } from './forwarding/postgres/binary-array.js';
export { openPostgresDestination } from './forwarding/postgres/open.js';
export type {
  PostgresDestinationOptions,
  PostgresPool,
  PostgresSource,
  StoredShard,
} from './forwarding/postgres/options.js';
export {
  openPostgresStorage,
  type PostgresPoolOptions,
  type PostgresStorage,
  type PostgresStorageOptions,
} from './supervisor/adapters/postgres/storage.js';
