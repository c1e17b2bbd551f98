/** A whole Pulsar cluster: its connections, its checks, its namespace policies, and its ports for the supervisor. */

export type { PoliciesRead } from '../../../supervisor/ports/index.js';
export {
  auditPorts,
  checkAccess,
  checkBrokersOf,
  checkCluster,
  checkDistinct,
  checkRights,
  checkTopicOn,
  checkUrlsByTopic,
  isConfiguredMove,
  namesOf,
  PulsarConnection,
  type PulsarConnectionOptions,
  policyFindings,
  readPolicies,
  statePolicyFindings,
  unknownName,
} from '../connection/index.js';
export {
  checkMoves,
  describeTopic,
  groupMember,
  listTopics,
  type MoveEnds,
  MoveRecords,
  movedRetryTopics,
  movePorts,
  type StandbyGap,
  standbyComparison,
  unfinishedRedirection,
} from '../move/index.js';
export { applicationSubscriptions } from '../subscriptions/index.js';
export { directionOf, storeOf, subscriptionsOf } from '../topic/index.js';
export { directionsTo, type InventoryCluster, movedTopicsOn, topicsOn } from './inventory.js';
export { type LeaderOptions, type Leadership, leaderships } from './leader.js';
export { allOperations, askMembers, HALT_MS, type OperatedCluster, pulsarOperations } from './operations.js';
export { type PulsarClusterOptions, pulsarCluster, supervisedCluster } from './supervised.js';
export { waitingDirections } from './waiting.js';
