/** A whole Pulsar cluster: its connections, its checks, its namespace policies, and its ports for the supervisor. */

export type { PoliciesRead } from '../../../ports/index.js';
export { directionOf, storeOf, subscriptionsOf } from '../direction-names.js';
export { describeTopic, listTopics, movePorts } from '../move/index.js';
export { auditPorts } from './audited.js';
export { checkAccess, checkBrokersOf, checkCluster, checkTopicOn } from './checks.js';
export { isConfiguredMove } from './conditions.js';
export { PulsarConnection, type PulsarConnectionOptions } from './connection.js';
export { checkDistinct, checkUrlsByTopic } from './identity.js';
export { directionsTo, type InventoryCluster, movedTopicsOn, topicsOn } from './inventory.js';
export { namesOf } from './names.js';
export { askMembers, HALT_MS, type OperatedCluster, pulsarOperations } from './operations.js';
export { readPolicies, unknownName } from './policies.js';
export { policyFindings, statePolicyFindings } from './policy-findings.js';
export { checkRights } from './rights.js';
export { type PulsarClusterOptions, pulsarCluster, supervisedCluster } from './supervised.js';
