/** The ports of `src/pulsar/classic` on Pulsar, and what `check` reads of the topics that Pulsar's own replicator copies. */

export { BrokerVersion } from './broker-version.js';
export type { ComparisonReads } from './classic-connection.js';
export { classicFindings, destinationsOf, isObserved, isRetentionAdvice } from './classic-findings.js';
export { classicRepairPorts } from './classic-repair.js';
export { type Site, Sites } from './classic-sites.js';
export { SubscriptionExpiries } from './expiries.js';
export { PulsarFollowedTopic } from './followed-topic.js';
export { replicatedTopics } from './replicated.js';
export { classicTopics } from './replicated-classic.js';
export { ReplicatorDrain } from './replicator-drain.js';
