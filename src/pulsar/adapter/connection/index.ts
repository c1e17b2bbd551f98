/** The connections to a cluster, the checks of that cluster alone, and the ports that are built on a connection. */

export { type AuditedCluster, auditedTopic, auditPorts, repairPorts } from './audited.js';
export {
  checkAccess,
  checkAnswers,
  checkBrokersOf,
  checkCluster,
  checkStateIsLocal,
  checkTopicOn,
  stateRights,
} from './checks.js';
export { isConfiguredMove } from './conditions.js';
export { backlogsOf, connectTopics, type OpenTopic } from './connect.js';
export { PulsarConnection, type PulsarConnectionOptions } from './connection.js';
export { checkDistinct, checkUrlsByState, checkUrlsByTopic } from './identity.js';
export { namesOf } from './names.js';
export { readPolicies, unknownName } from './policies.js';
export { delayFindings, hidingFindings, policyFindings, statePolicyFindings } from './policy-findings.js';
export { retain } from './retain.js';
export { checkRights } from './rights.js';

// Its declaration is left out of the package.

/** @internal */
export { clientConditions, stateConditions } from './conditions.js';
export { type LegacyPartition, legacyHistory, needsStartAt, startAtFinding, TAKE_OVER_PAGE } from './first-start.js';
export { namesMissingRight } from './roles.js';
