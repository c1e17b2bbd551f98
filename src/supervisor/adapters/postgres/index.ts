/** PostgreSQL as the storage of `openBroker`. `src/postgres.ts` publishes it. */
export {
  openPostgresStorage,
  type PostgresPoolOptions,
  type PostgresStorage,
  type PostgresStorageOptions,
} from './storage.js';
