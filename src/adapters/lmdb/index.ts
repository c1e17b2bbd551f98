/**
 * The embedded storage for `openBroker`: `lmdbStorage` keeps the topics of a cluster in a folder, and needs no server. Needs the
 * package `lmdb`.
 *
 * @packageDocumentation
 */
export type { AppendResult } from './append-result.js';
export { type LmdbStorage, lmdbStorage } from './storage.js';
export { type LmdbStore, type LmdbTopicOptions, openStore } from './store.js';
export type { AppendOffer, LmdbTopic } from './topic.js';
