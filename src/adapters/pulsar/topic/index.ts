/** What the source, the destination and the subscriptions of a topic share: its names, admin requests and schemas. */
export {
  type DirectionNames,
  directionNames,
  directionOf,
  keeperOf,
  labelOf,
  type NamedDirection,
  storeOf,
  subscriptionsOf,
} from './direction-names.js';
export { RequestError, required, type TopicRequests, topicRequests } from './requests.js';
export {
  newerSchemas,
  placesOf,
  type SchemaDestination,
  type SchemaSource,
  schemaHistory,
  schemaTranslator,
} from './schema.js';
export { SegmentTopics, segmentTopic } from './segment-topics.js';
