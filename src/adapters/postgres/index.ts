/**
 * PostgreSQL as the storage of `openBroker`. Any number of stateless processes can share one database. Needs the package `pg`.
 *
 * @packageDocumentation
 */
export {
  openPostgresStorage,
  type PostgresPoolOptions,
  type PostgresStorage,
  type PostgresStorageOptions,
} from './storage.js';
