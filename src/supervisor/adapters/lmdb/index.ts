/**
 * The embedded storage for `openBroker`: `lmdbStorage` keeps the topics of a cluster in a folder, and needs no server. Needs the
 * package `lmdb`.
 *
 * @packageDocumentation
 */
export { type MigrateStoreOptions, migrateStore } from './migration/migrate.js';
export { type LmdbStorage, lmdbStorage } from './storage.js';
