/** A client for the parts of Pulsar's admin REST API that replication needs. It returns failures instead of throwing them. */
export { type AdminReply, type AutoScalePolicy, PulsarAdmin } from './admin.js';
export { objectOf } from './answers.js';
export { isClassic } from './classic.js';
export { deleteOldSegments, replaceTerminated } from './leftovers.js';
export { type BacklogQuota, type Known, type NamespaceLimits, namespaceLimits, RANGES_SETTING } from './limits.js';
export { nameObstacle, twinFilter } from './paths.js';
export { restoreSegments } from './restore.js';
export { type NamespaceRules, namespaceRules } from './rules.js';
export { pulsarTopicAdmin } from './topic-admin.js';
export type { AdminFailure, AdminOptions, AdminResult, TopicSubscription } from './types.js';
