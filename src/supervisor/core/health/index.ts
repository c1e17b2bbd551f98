/** Judges the state of replication: measures the lag, and turns facts into one list of problems with stable codes. */
export * from './backlog-age.js';
export * from './catch-up.js';
export * from './codes.js';
export { auditConditions, hasConditions, notComparedConditions } from './conditions.js';
export type * from './facts.js';
export { messagesText, movedCondition, withRecoveryPoints } from './failover.js';
export {
  conditionOf,
  type Finding,
  isFault,
  MISSING_TOPIC_REMEDY,
  type ObstacleFacts,
  type PlacedFinding,
  placed,
  placeText,
} from './findings.js';
export * from './idle-settings.js';
export { keptAuditConditions } from './kept-audits.js';
export * from './lag.js';
export * from './last-known.js';
export { hasUnstoredProblem, lagWithLosses, lossText, repeatText, stepBackText } from './loss-conditions.js';
export * from './mirrors.js';
export { topicsOf } from './namespaces.js';
export * from './outages.js';
export * from './problems.js';
export * from './remedies.js';
export type * from './types.js';
export * from './uncovered.js';
export { copyDeletionText, deletionText, isAboutCopies } from './unverified.js';
export * from './words.js';
