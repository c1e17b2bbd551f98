/** Syncs and switches the subscriptions of classic topics that Pulsar's own replicator copies. */

export { ClassicFollowing } from './classic-following.js';
export { type ClusterView, type Partitions, sideOf } from './cluster-view.js';
export { NotReplicated } from './direction.js';
export { ClassicFollower } from './follower.js';
export { installationOf, type StateOfCluster } from './owners.js';
export { runReadings } from './reads.js';
export { LACKS_POSITIONS } from './reasons.js';
export { resyncClassic } from './resync.js';
export { type ClassicSwitchResult, declareStandby, replaceLostCluster, switchClassic } from './switch.js';
