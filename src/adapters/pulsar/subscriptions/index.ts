/** The subscriptions of applications on a scalable topic, for moving their consumers to another cluster. */

export { BrokerVersion } from './broker-version.js';
export { type PulsarSubscriptionsOptions, pulsarSubscriptions } from './cluster.js';
export { parseCursors } from './cursors.js';
export { SubscriptionExpiries } from './expiries.js';
export { PulsarFollowedTopic } from './followed-topic.js';
export { lockSubscription } from './locked.js';
export { backlogsOf, type PulsarSubscriptionOptions } from './observe.js';
export { ClassicPositions } from './positions.js';
export { ScalablePositions } from './scalable-positions.js';
export { completeSubscriptions, endsOf, type PulsarTopicOptions, segmentTopicsOf } from './segments.js';
export { parseStored } from './stored-properties.js';
export { TopicCounter } from './topic-counter.js';
