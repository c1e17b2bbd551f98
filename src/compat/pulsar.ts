/** The names that `isthmus/adapters/pulsar` had in the first release. */
export type {
  /** @deprecated Use `StreamEvents` of `isthmus/adapters/pulsar`. @hidden */
  StreamEvents as LayoutEvents,
  /** @deprecated Use `StreamEvents` of `isthmus/adapters/pulsar`. @hidden */
  StreamEvents as TopicsEvents,
  /** @deprecated Use `StreamResult` of `isthmus/adapters/pulsar`. @hidden */
  StreamResult as LayoutSessionResult,
  /** @deprecated Use `StreamResult` of `isthmus/adapters/pulsar`. @hidden */
  StreamResult as TopicsWatchResult,
} from '../pulsar/adapter/protocol/index.js';
export {
  /** @deprecated Use `TopicRequests`. @hidden */
  type TopicRequests as SourceSubscriptions,
  /** @deprecated Use `topicRequests`, and pass its result as the option `requests`. @hidden */
  topicRequests as adminPin,
  /** @deprecated Use `topicRequests`, and pass its result as the option `requests`. @hidden */
  topicRequests as adminSubscriptions,
} from '../pulsar/adapter/topic/index.js';
