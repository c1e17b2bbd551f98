/** Reads the present traffic of the classic topics that are synced or audited, and estimates their price on the link. */

import { ConcurrencyLimit } from '../../platform/index.js';
import { classicSettingsFor, type Selection } from '../../supervisor/core/selection/index.js';
import { type LinkPrice, linkPrice, type PricedTopic, type TopicTraffic } from './decide/index.js';
import type { ClassicTopics } from './ports/index.js';
import { isIdleOn } from './topics/index.js';

const AT_ONCE = 16;

/** Undefined if none of the topics is replicated, and synced or audited. Rejects if a cluster fails. */
export async function priceOfClassic(
  topics: readonly string[],
  {
    classicTopics: entries = new Map(),
    defaults,
    nearCluster,
  }: Selection & { readonly nearCluster?: string | undefined },
  clusters: ReadonlyMap<string, { readonly classicTopics: ClassicTopics }>,
): Promise<LinkPrice | undefined> {
  const read = async (topic: string): Promise<PricedTopic[]> => {
    const { audit = false, subscriptions = [] } = classicSettingsFor(entries, topic) ?? {};
    if (!audit && subscriptions.length === 0) return [];
    const traffic = new Map<string, TopicTraffic>();
    const add = async (name: string, cluster: ClassicTopics) => {
      const found = await cluster.traffic(topic);
      if (found !== undefined) traffic.set(name, found);
    };
    // A request for statistics loads a topic, and the broker may then delete it for being idle.
    for (const [name, { classicTopics }] of clusters)
      if (!(await isIdleOn(classicTopics, topic))) await add(name, classicTopics);
    for (const [name, { classicTopics }] of clusters)
      if (!traffic.has(name) && [...traffic.values()].some(({ sent }) => sent.has(name)))
        await add(name, classicTopics);
    return [{ audit, isSynced: subscriptions.length > 0, traffic }];
  };
  const turns = new ConcurrencyLimit(AT_ONCE);
  const priced = await Promise.all(topics.map((topic) => turns.run(() => read(topic))));
  return linkPrice(priced.flat(), { auditIntervalSeconds: defaults.auditIntervalSeconds, nearCluster });
}
