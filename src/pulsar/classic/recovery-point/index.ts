/**
 * Watches Pulsar's own replicators, and what a failover of a classic topic would miss and skip. It uses the cursors that the follower
 * has read, and asks the brokers itself only without a follower, or when something lags.
 */

export { ClassicWatches } from './classic-watches.js';
export { RecoveryWatch } from './watch.js';
