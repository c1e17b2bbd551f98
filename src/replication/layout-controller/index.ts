/**
 * Runs the state machine of `replication/convergence` for one topic, on the ports of a host and with a clock. The supervisor uses it.
 * `replicateCluster` runs the same state machine in `replication/cluster/layouts`.
 */
export * from './exchange.js';
export * from './layout-controller.js';
