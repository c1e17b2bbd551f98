/** The names that clients derive for retry and dead-letter topics. Nothing else links such a topic to its own topic. */
import { namespaceOf } from './settings.js';

export function isRetryTopic(topic: string): boolean {
  return /-(RETRY|DLQ)$/.test(topic);
}

/** Pulsar's client 5 gives all subscriptions of a topic this one. */
export function sharedDeadLetterTopic(topic: string): string {
  return `${topic}-DLQ`;
}

/** All names for some subscriptions, in an order that does not depend on the topic. Each of the `partitions` can have its own. */
export function retryTopicNames(
  topic: string,
  subscriptions: readonly string[],
  partitions: Iterable<number> = [],
): string[] {
  const owners = [topic, ...Array.from(partitions, (index) => `${topic}-partition-${index}`)];
  const own = subscriptions
    // A topic's own name cannot have a slash.
    .filter((name) => !name.includes('/'))
    .flatMap((name) => [`${name}-RETRY`, `${name}-DLQ`])
    // The Java client keeps using a topic with its older form of name, which has only the subscription.
    .flatMap((end) => [...owners.map((owner) => `${owner}-${end}`), `${namespaceOf(topic)}/${end}`]);
  return subscriptions.length === 0 ? [] : [...own, sharedDeadLetterTopic(topic)];
}

/** The reverse: the topics that can have a retry or dead-letter topic of this name. Those with a subscription come first, the longest first. */
export function possibleOwners(topic: string): readonly string[] {
  if (!isRetryTopic(topic)) return [];
  const stem = topic.slice(0, topic.lastIndexOf('-'));
  const owners: string[] = [];
  for (let end = stem.lastIndexOf('-'); end > stem.lastIndexOf('/') + 1; end = stem.lastIndexOf('-', end - 1)) {
    owners.push(stem.slice(0, end));
  }
  return sharedDeadLetterTopic(stem) === topic && !stem.endsWith('/') ? [...owners, stem] : owners;
}

/** Returns a function that finds, in the order of `topics`, the retry and dead-letter topics of the subscriptions of a topic. */
export function retryTopicFinder(
  topics: Iterable<string>,
): (topic: string, subscriptions: readonly string[]) => string[] {
  const places = new Map([...topics].filter(isRetryTopic).map((name, place) => [name, place]));
  const partitions = new Map<string, Set<number>>();
  for (const owner of [...places.keys()].flatMap(possibleOwners)) {
    const [, topic, index] = /^(.*)-partition-(\d+)$/s.exec(owner) ?? [];
    if (topic !== undefined) partitions.set(topic, (partitions.get(topic) ?? new Set<number>()).add(Number(index)));
  }
  return (topic, subscriptions) => {
    if (places.size === 0) return [];
    const names = new Set(retryTopicNames(topic, subscriptions, partitions.get(topic)));
    return [...names].filter((name) => places.has(name)).sort((a, b) => (places.get(a) ?? 0) - (places.get(b) ?? 0));
  };
}
