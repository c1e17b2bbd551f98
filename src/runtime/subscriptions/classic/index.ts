/** Syncs and switches the subscriptions of classic topics that Pulsar's own replicator copies. */
export { NotReplicated } from './direction.js';
export { ClassicFollower } from './follower.js';
export { removeMirrors } from './mirrors.js';
export { LACKS_POSITIONS } from './reasons.js';
export { declareStandby, switchClassic } from './switch.js';
