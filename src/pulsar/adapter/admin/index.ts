/** A client for the parts of Pulsar's admin REST API that replication needs. It returns failures instead of throwing them. */
export { type AdminReply, type AutoScalePolicy, PulsarAdmin } from './admin.js';
export { byName, isAbsent, isOfOtherCluster, objectOf, reader, resultOf, texts } from './answers.js';
export { EARLIEST, isClassic, subscriptionInPath } from './classic.js';
export { COMPACTION, durableOnly } from './durable.js';
export { TOO_LARGE } from './exchange.js';
export { parseAdminUrls } from './http.js';
export { deleteOldSegments, replaceTerminated } from './leftovers.js';
export {
  type BacklogQuota,
  backlogQuotasOf,
  EVICTION,
  type Known,
  limitOf,
  limitsOf,
  type NamespaceLimits,
  namespaceLimits,
  RANGES_SETTING,
  readNamespace,
  storedRanges,
  type Values,
  valuesOf,
} from './limits.js';
export { MISREAD_NAME } from './misread-names.js';
export { isHidden } from './not-found.js';
export { byPartition, withOmitted } from './partitioned.js';
export {
  nameObstacle,
  namespacePath,
  permissionPath,
  persistentPath,
  plainName,
  SYSTEM_TOPIC,
  segmentSuffix,
  topicPath,
  twinFilter,
} from './paths.js';
export {
  isEmpty,
  POLICIES,
  type Policy,
  type PolicyCall,
  policyCall,
  policyNamed,
  policyValue,
  SCALABLE_POLICIES,
  subscriptionRate,
} from './policy-table.js';
export { PollTurns } from './poll-turns.js';
export { backlogsIn, quotaOf, readableQuotas, readQuota } from './quotas.js';
export { dispatchRateOf, trafficIn } from './rates.js';
export { RequestPace } from './request-pace.js';
export { isSound, restoreAndSubscribe, restoreSegments } from './restore.js';
export { type HidingRules, hidingRulesOf, type NamespaceRules, namespaceRules, rulesOf, strategyOf } from './rules.js';
export { hasConsumer, partitionIn, subscriptionsOf, unreportedOf } from './statistics.js';
export { blockingSegment, wouldBlock } from './subscribing.js';
export { TerminatedWatch } from './terminated-watch.js';
export { TimedCache } from './timed-cache.js';
export { callFor, partitionsIn, pulsarTopicAdmin } from './topic-admin.js';
export {
  appliedPolicies,
  appliedRetention,
  offersScalablePolicies,
  ownPolicies,
  recentScalablePolicy,
  retentionMinutesOf,
  scalablePolicies,
  scalablePolicyPath,
  scalableValues,
  scopesOf,
  type TopicPolicies,
  topicPolicies,
  withScopes,
} from './topic-policies.js';
export type { AdminFailure, AdminOptions, AdminResult, TopicSubscription } from './types.js';
