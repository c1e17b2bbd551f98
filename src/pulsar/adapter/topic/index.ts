/** The names, admin requests and schemas of a topic. Its source, its destination and its subscriptions share them. */

export { deduplicationOf } from './deduplication.js';
export {
  checkSubscriptionNames,
  type DirectionNames,
  directionNames,
  directionOf,
  keeperOf,
  labelOf,
  type NamedDirection,
  startMarkOf,
  storeOf,
  subscriptionsOf,
} from './direction-names.js';
export { recentLimits } from './recent-limits.js';
export { RequestError, required, type TopicRequests, topicRequests } from './requests.js';
export { rewindSubscription } from './rewind.js';
export {
  newerSchemas,
  numberedSchemas,
  placesOf,
  type SchemaDestination,
  type SchemaSource,
  schemaHistory,
  schemaStanding,
  schemaTranslator,
} from './schema.js';
export { SegmentTopics, segmentTopic } from './segment-topics.js';
