/**
 * Syncs acknowledgements between classic topics that Pulsar's own replicator copies.
 *
 * - watched-subscription.ts: the facts of one cluster for the rule of syncing, and the roles that store its decisions.
 * - transfer.ts: which entries of a standby have a twin that the source has acknowledged.
 */
export * from './backlogs.js';
export { endOfOldest, upTo } from './balance.js';
export * from './cursor-history.js';
export * from './deletion.js';
export * from './quota-policies.js';
export * from './quota-trend.js';
export { endOfCount, type Receipts, type SendCount, type Sender, sendCountOf } from './receipts.js';
export * from './roles.js';
export * from './start.js';
export * from './sync-pace.js';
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
export { isProcessed, UNUSED, type Usage } from './usage.js';
export * from './watch-plan.js';
export * from './watched-subscription.js';
