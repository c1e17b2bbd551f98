/**
 * Measures what a failover of a classic topic would miss and skip.
 *
 * - replicator-meter.ts: how far Pulsar's own replicator is behind, and whether it stands still.
 * - dropped.ts: the messages that it has passed, and that consumers would still not get on the standby.
 * - deficit.ts: whether a long backlog of the standby is smaller only by entries that are not meant for it.
 */

export { passedOn } from './deficit.js';
export * from './dropped.js';
export type { Amount, MeteredPartition } from './partition-meter.js';
export * from './replicator-meter.js';
export * from './stall-reason.js';
