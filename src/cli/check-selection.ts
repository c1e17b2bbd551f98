/** Finds the topics that `run` would replicate, and the entries of the configuration that do not select what they seem to. */
import { missingDirections } from '../core/routing/index.js';
import { isPattern, matches, namedTopics, namespaceOf, settingsFor } from '../core/selection/index.js';
import type { PlacedFinding } from './check-findings.js';
import type { Cluster } from './cluster.js';
import type { Config } from './config/index.js';
import { didYouMean } from './similar.js';

/** The clusters that can be used, and what they have. */
export interface Survey {
  readonly config: Config;
  readonly clusters: ReadonlyMap<string, Cluster>;
  /** The scalable topics of the namespaces that the configuration covers, with the clusters that list them. */
  readonly listed: ReadonlyMap<string, ReadonlySet<string>>;
  /** The topics that are named, or that a pattern selects on a source. */
  readonly selected: readonly string[];
}

export interface PatternCount {
  readonly pattern: string;
  /** The number of topics that the pattern selects now. */
  readonly topics: number;
}

export async function survey(config: Config, clusters: ReadonlyMap<string, Cluster>): Promise<Survey> {
  const listed = new Map<string, Set<string>>();
  const lists = [...clusters.values()].flatMap(({ name, admin }) =>
    Array.from(config.policies.get(name)?.keys() ?? [], async (namespace) => {
      const found = await admin.scalableTopics(namespace);
      for (const full of found.type === 'ok' ? found.value : []) {
        const topic = full.replace(/^topic:\/\//, '');
        listed.set(topic, (listed.get(topic) ?? new Set<string>()).add(name));
      }
    }),
  );
  await Promise.all(lists);
  const found = [...listed].filter(([topic, on]) =>
    settingsFor(config, topic).directions.some(([from]) => on.has(from)),
  );
  const selected = new Set([...namedTopics(config), ...found.map(([topic]) => topic).sort()]);
  return { config, clusters, listed, selected: [...selected] };
}

export function patternCounts({ config, selected }: Survey): readonly PatternCount[] {
  return [...config.topics.keys()]
    .filter(isPattern)
    .map((pattern) => ({ pattern, topics: selected.filter((topic) => matches(pattern, topic)).length }));
}

/** Pulsar's clients take regular expressions, so users write `.*`. Here, the dot is a character of the name. */
export function patternFindings(found: Survey): readonly PlacedFinding[] {
  return patternCounts(found).flatMap(({ pattern, topics }): PlacedFinding | [] => {
    const base = { code: 'patternEmpty', place: { topic: pattern }, where: `pattern ${pattern}` } as const;
    const meant = pattern.replaceAll('.*', '*');
    const missed = [...found.listed.keys()].filter((topic) => matches(meant, topic) && !matches(pattern, topic));
    if (topics === 0 && (missed.length > 0 || pattern.split('/').includes('.*'))) {
      const what = 'it selects no topic: a pattern is no regular expression, so its dot stands for a dot';
      return {
        ...base,
        severity: 'fault',
        what,
        remedy: `write ${meant}, where * stands for any text without a slash`,
      };
    }
    if (topics > 0) return [];
    const remedy = 'correct it, unless its topics will be created later; only scalable topics on a source count';
    return { ...base, severity: 'advice', what: 'it selects no topic yet', remedy };
  });
}

/** Reports named topics that are not replicated at all, as if no policy lists a second cluster. */
export function idleTopicFindings({ config, selected }: Survey): readonly PlacedFinding[] {
  const replicated = new Set(selected);
  // An empty list of directions is the way to exclude a topic from a pattern.
  const isIdle = (topic: string) =>
    !isPattern(topic) && !replicated.has(topic) && config.topics.get(topic)?.directions?.length !== 0;
  return [...config.topics.keys()].filter(isIdle).map((topic) => ({
    severity: 'advice',
    code: 'directionMissing',
    place: { topic },
    where: `topic ${topic}`,
    what: 'it has no direction, so it is not replicated',
    remedy: 'set its directions, or list the clusters in the policy replication_clusters of its namespace',
  }));
}

/** Copies are never sent on, so a chain of directions needs a direction from its start to its end. */
export function directionFindings({ config, selected }: Survey): readonly PlacedFinding[] {
  return selected.flatMap((topic) =>
    missingDirections(settingsFor(config, topic).directions).map(({ from, via, to }) => ({
      severity: 'advice',
      code: 'directionMissing',
      place: { topic, from, to },
      where: `topic ${topic}`,
      what: `${to} gets no message of ${from}, because ${via} does not send copies on`,
      remedy: `add the direction ${from} -> ${to}`,
    })),
  );
}

/** Reports each name in `subscriptions` that none of the topics for which it is set has on any cluster. */
export async function subscriptionFindings({ config, clusters, selected }: Survey): Promise<readonly PlacedFinding[]> {
  const findings: PlacedFinding[] = [];
  const wanted = new Set(selected.flatMap((topic) => settingsFor(config, topic).subscriptions));
  for (const subscription of wanted) {
    const topics = selected.filter((topic) => settingsFor(config, topic).subscriptions.includes(subscription));
    // A topic that sets the name itself must have it. A name from a pattern or the defaults need not be on every topic.
    const own = topics.filter((topic) => config.topics.get(topic)?.subscriptions !== undefined);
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
  clusters: Survey['clusters'],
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
