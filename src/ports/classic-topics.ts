import type { Creation, TopicShape } from '../core/topic-creation/index.js';

/**
 * The classic topics of a cluster that has a replicator of its own. A name is `tenant/namespace/topic`, with `non-persistent://`
 * before it for such a topic. The methods reject if the cluster fails, and only `create` changes it.
 */
export interface ClassicTopics {
  /** Returns the topics of all kinds that `selects` accepts by their name without a scheme. Undefined without the namespace. */
  shapes(namespace: string, selects: (topic: string) => boolean): Promise<ReadonlyMap<string, TopicShape> | undefined>;
  /** Returns the clusters to which the policies replicate a topic. */
  destinations(topic: string): Promise<readonly string[]>;
  create(topic: string, creation: Creation): Promise<void>;
}
