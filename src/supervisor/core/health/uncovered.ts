/** Names what a failover would leave behind, because the setting `subscriptions` neither lists nor excludes it. */
import type { PlacedFinding } from './findings.js';

/** Without a subscription, the topic is the retry or dead-letter topic of a listed one. */
export interface Uncovered {
  readonly topic: string;
  readonly subscription?: string;
}

const MAX_NAMED = 10;

export function uncoveredText(all: readonly Uncovered[]): { readonly what: string; readonly remedy: string } {
  const topicsByName = new Map<string, Set<string>>();
  const retryTopics = new Set<string>();
  for (const { topic, subscription } of all) {
    if (subscription === undefined) retryTopics.add(topic);
    else topicsByName.set(subscription, (topicsByName.get(subscription) ?? new Set<string>()).add(topic));
  }
  const names = [...topicsByName.keys()].sort();
  const items = [
    ...names.map((name) => `the subscription ${name} of ${topicsText(topicsByName.get(name) ?? [])}`),
    ...[...retryTopics].sort().map(retryTopicText),
  ];
  const more = items.length > MAX_NAMED ? `, and ${items.length - MAX_NAMED} more` : '';
  const remedies = [
    names.length > 0
      ? `add each name to subscriptions if its consumers must fail over, and otherwise exclude it there, as in '!${names[0]}'`
      : [],
    retryTopics.size > 0 ? 'give each such topic the setting subscriptions, where [] excludes all' : [],
  ];
  return { what: `not covered: ${items.slice(0, MAX_NAMED).join(', ')}${more}`, remedy: remedies.flat().join('; ') };
}

export function retryTopicText(topic: string): string {
  return `the ${topic.endsWith('-DLQ') ? 'dead-letter' : 'retry'} topic ${topic}`;
}

export function topicsText(topics: Iterable<string>): string {
  const [first, ...others] = [...topics].sort();
  return others.length === 0 ? `${first}` : `${first} and ${others.length} more topic${others.length > 1 ? 's' : ''}`;
}

/** One finding for each namespace. */
export function uncoveredFindings(all: readonly Uncovered[]): readonly PlacedFinding[] {
  const namespaceOf = ({ topic }: Uncovered) => topic.slice(0, Math.max(0, topic.lastIndexOf('/')));
  return [...new Set(all.map(namespaceOf))].sort().map((namespace) => ({
    severity: 'advice',
    code: 'subscriptionNotCovered',
    place: namespace === '' ? {} : { namespace },
    where: `namespace ${namespace}`,
    ...uncoveredText(all.filter((one) => namespaceOf(one) === namespace)),
  }));
}
