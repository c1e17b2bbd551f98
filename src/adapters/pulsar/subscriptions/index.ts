/**
 * The subscriptions of applications. `cluster.ts` is the one port of both the switch and the failover of a scalable topic. `cutover`
 * has the ports of a move, and `classic` those of a topic that Pulsar replicates itself.
 */

export { BrokerVersion } from './classic/broker-version.js';
export { SubscriptionExpiries } from './classic/expiries.js';
export { PulsarFollowedTopic } from './classic/followed-topic.js';
export { parseStored } from './classic/stored-properties.js';
export { type PulsarSubscriptionsOptions, pulsarSubscriptions } from './cluster.js';
export { parseCursors } from './cursors.js';
export { ClassicPositions } from './cutover/positions.js';
export { ScalablePositions } from './cutover/scalable-positions.js';
export { lockSubscription } from './locked.js';
export { backlogsOf, type PulsarSubscriptionOptions } from './observe.js';
export { completeSubscriptions, endsOf, type PulsarTopicOptions, segmentTopicsOf } from './segments.js';
export { TopicCounter } from './topic-counter.js';
