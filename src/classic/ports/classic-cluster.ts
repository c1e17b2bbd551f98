import type { ClassicTopics } from './classic-topics.js';
import type { FollowedTopic } from './followed-topic.js';

/** A cluster of the supervisor. Only one with a replicator of its own has the optional members. */
export interface ClassicCluster {
  readonly name: string;
  /** Needed for the setting `classicTopics`. */
  readonly classicTopics?: ClassicTopics;
  /** Needed for `subscriptions` under `classicTopics`. Also called before `prepare`. */
  followedTopic?(topic: string): FollowedTopic;
}
