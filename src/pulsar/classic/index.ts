/**
 * Disaster recovery of the classic topics that Pulsar's own replicator copies. `pulsarCluster` brings it to the supervisor as one
 * job, so other hosts do not load it.
 *
 * - `decide`: the pure decisions.
 * - `ports`: what it needs of a cluster. `pulsar/adapter/classic` implements them.
 * - `topics`: finds the topics and their directions, and creates missing ones.
 * - `sync`, `verify`, `repair`, `recovery-point`: the steps of each feature.
 */

export { type ClassicEndStep, endClassic } from './end-classic.js';
export {
  type ClassicRemains,
  classicRemains,
  hasRemains,
  type RemovedReplicator,
  removedReplicators,
} from './end-remains.js';
export { classicJob } from './job.js';
export { priceOfClassic } from './price.js';
