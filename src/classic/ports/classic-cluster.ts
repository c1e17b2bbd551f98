import type { GivenUp } from '../../core/health/index.js';
import type { ClassicTopics } from './classic-topics.js';
import type { FollowedTopic } from './followed-topic.js';

/** The records of a cluster about its mirrors. They outlast the mirrors and the configuration. Failures are rejections. */
export interface MirrorStore {
  /** The topics that have mirrors. Both queries make no request, and return what this process has read last. */
  topics(): ReadonlySet<string>;
  /** Throws if a record cannot be read. */
  givenUp(): readonly GivenUp[];
  noteTopic(topic: string, hasMirrors: boolean): Promise<void>;
  /** Adds to a count, or takes from it. A count that reaches 0 is deleted. */
  addGivenUp(change: GivenUp): Promise<void>;
}

/** A cluster of the supervisor. Only one with a replicator of its own has the optional members. */
export interface ClassicCluster {
  readonly name: string;
  /** Needed for the setting `classicTopics`. */
  readonly classicTopics?: ClassicTopics;
  /** Needed for `subscriptions` under `classicTopics`. Also called before `prepare`. */
  followedTopic?(topic: string): FollowedTopic;
  /** Likewise. */
  readonly mirrors?: MirrorStore;
}
