/**
 * Syncs acknowledgements between classic topics that Pulsar's own replicator copies.
 *
 * - roles.ts: which cluster is active, and which subscriptions are its mirrors.
 * - cursor-history.ts: who has moved a cursor, as far as the broker's counters show it.
 * - transfer.ts: which entries of a standby have a twin that the source has acknowledged.
 */
export * from './backlogs.js';
export * from './cursor-history.js';
export * from './roles.js';
export * from './start.js';
export * from './transfer.js';
export {
  allBefore,
  allOf,
  type ClassicRead,
  type ClassicSide,
  entriesIn,
  type Marks,
  MIN_SKIPPED,
  openOn,
  publishedBefore,
  type Reading,
  readRanges,
  sample,
} from './twins.js';
export { UNUSED, type Usage } from './usage.js';
export * from './watched-subscription.js';
