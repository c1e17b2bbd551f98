/** A client for the parts of Pulsar's admin REST API that replication needs. It returns failures instead of throwing them. */
export { type AdminReply, type AutoScalePolicy, objectOf, PulsarAdmin, type TopicSubscription } from './admin.js';
export { deleteOldSegments, replaceTerminated } from './leftovers.js';
export { type BacklogQuota, type Known, type NamespaceLimits, namespaceLimits } from './limits.js';
export { nameObstacle, twinFilter } from './paths.js';
export { restoreSegments } from './restore.js';
export { type NamespaceRules, namespaceRules } from './rules.js';
export { pulsarTopicAdmin } from './topic-admin.js';
export type { AdminFailure, AdminOptions, AdminResult } from './types.js';
