import { namespaceOf, settingsFor } from '../../../core/selection/index.js';
import { didYouMean } from '../../../platform/index.js';
import type { PlacedFinding } from '../../../ports/index.js';
import type { ClusterSurvey } from './survey.js';

/** Reports each name in `subscriptions` that none of the topics for which it is set has on any cluster. */
export async function subscriptionFindings({
  selection,
  clusters,
  selected,
}: ClusterSurvey): Promise<readonly PlacedFinding[]> {
  const findings: PlacedFinding[] = [];
  const wanted = new Set(selected.flatMap((topic) => settingsFor(selection, topic).subscriptions));
  for (const subscription of wanted) {
    const topics = selected.filter((topic) => settingsFor(selection, topic).subscriptions.includes(subscription));
    // A topic that sets the name itself must have it. A name from a pattern or the defaults need not be on every topic.
    const own = topics.filter((topic) => selection.topics.get(topic)?.subscriptions !== undefined);
    const shared = topics.filter((topic) => !own.includes(topic));
    for (const group of [...own.map((topic) => [topic]), shared]) {
      const others = await otherSubscriptions(subscription, group, clusters);
      const [topic] = group;
      if (others === undefined || topic === undefined) continue;
      const isOne = group.length === 1;
      findings.push({
        severity: 'fault',
        code: 'subscriptionUnknown',
        place: { ...(isOne && { topic }), subscription },
        where: isOne
          ? `topic ${topic}`
          : `${group.length} topics in ${[...new Set(group.map(namespaceOf))].join(', ')}`,
        what: `no cluster has the subscription ${subscription}${didYouMean(subscription, others)}`,
        remedy: 'correct its name in subscriptions, or create it',
      });
    }
  }
  return findings;
}

/** Returns the subscriptions that the topics have instead. Undefined if one has that of this name, or if that is not known. */
async function otherSubscriptions(
  name: string,
  topics: readonly string[],
  clusters: ClusterSurvey['clusters'],
): Promise<ReadonlySet<string> | undefined> {
  let others: Set<string> | undefined;
  for (const topic of topics) {
    for (const found of await Promise.all(Array.from(clusters.values(), ({ admin }) => admin.subscriptions(topic)))) {
      if (found.type === 'notFound') continue;
      if (found.type !== 'ok' || found.value.has(name)) return undefined;
      others = new Set([...(others ?? []), ...found.value.keys()]);
    }
  }
  return others;
}
