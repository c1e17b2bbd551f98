/**
 * Does what `run` will do, as far as that changes nothing on a cluster. Each finding names the place, the problem and the remedy.
 * While the program replicates, it repeats the checks of clusters and topics that it cannot use yet.
 */
import { nameObstacle } from '../adapters/pulsar/admin/index.js';
import {
  checkAccess,
  checkBrokersOf,
  checkCluster,
  checkDistinct,
  checkRights,
  checkTopicOn,
  checkUrlsByTopic,
  type PoliciesRead,
  readPolicies,
  unknownName,
} from '../adapters/pulsar/cluster/index.js';
import { replicates } from '../core/selection/index.js';
import { ConcurrencyLimit } from '../platform/index.js';
import type { Finding } from '../ports/index.js';
import { type PlacedFinding, placed } from './check-findings.js';
import { leftovers } from './check-leftovers.js';
import { checkMoves, type PlannedMove } from './check-moves.js';
import { placementFindings } from './check-placement.js';
import { checkNamespace, checkStatePolicies, topicsOn } from './check-policies.js';
import {
  directionFindings,
  idleTopicFindings,
  type PatternCount,
  patternCounts,
  patternFindings,
  type Survey,
  subscriptionFindings,
  survey,
} from './check-selection.js';
import type { Cluster } from './cluster.js';
import { type Config, followsPolicies, settingsFor, watchedNamespaces } from './config/index.js';
import { creationFindings, creationRights } from './topic-creation-check.js';

export interface CheckResult {
  readonly findings: readonly PlacedFinding[];
  /** Empty if a cluster cannot be asked for its topics. */
  readonly patterns: readonly PatternCount[];
  /** The topics that `run` would replicate. */
  readonly selected: readonly string[];
  /** The moves that `run` would carry out. */
  readonly moves?: readonly PlannedMove[];
}

/** All namespaces have the same brokers, so a few are enough to reach them. */
const PROBED_NAMESPACES = 3;
/** How many topics or namespaces are checked at once. */
const AT_ONCE = 16;

const isFault = ({ severity }: Finding) => severity === 'fault';

export async function check(given: Config, clusters: ReadonlyMap<string, Cluster>): Promise<CheckResult> {
  const findings = await each(clusters.values(), async (cluster) =>
    placed('clusterUnusable', { cluster: cluster.name }, await checkCluster(cluster, replicates(given, cluster.name))),
  );
  const isUsable = (name: string) => !findings.some((one) => isFault(one) && one.place.cluster === name);
  const usable = new Map([...clusters].filter(([name]) => isUsable(name)));
  const policies = new Map<string, PoliciesRead['policies']>();
  for (const [name, cluster] of usable) {
    const read = await readPolicies(given, cluster);
    policies.set(name, read.policies);
    findings.push(...placed('namespaceUnreadable', { cluster: name }, read.findings));
    findings.push(...placed('directionMissing', { cluster: name }, unknownName(given, name, read.policies)));
  }
  const isSelectionKnown = !findings.some(isFault);
  const config = { ...given, policies };
  const found = await survey(config, usable);
  const confused = await checkIdentities(found);
  // All other answers may come from the wrong cluster.
  if (confused.length > 0) return { findings: [...findings, ...confused], patterns: [], selected: found.selected };

  const unreached = await each(usable.values(), (cluster) => checkReach(found, cluster));
  const isListed = isSelectionKnown && !unreached.some(isFault);
  const namespaces = new Set([...policies.values()].flatMap((all) => [...all.keys()]));
  const moved = await checkMoves(config, usable);
  const rest = [
    moved.findings,
    await each(found.selected, (topic) => checkTopic(found, topic, isListed)),
    await creationRights(config, usable, namespaces),
    await each(namespaces, (namespace) => checkNamespace(found, namespace)),
    await each(usable.values(), checkStatePolicies),
    directionFindings(found),
    isListed ? [...patternFindings(found), ...idleTopicFindings(found), ...(await subscriptionFindings(found))] : [],
    isSelectionKnown || !followsPolicies(config) ? await each(usable.values(), (one) => leftovers(one, config)) : [],
    // The search for leftovers has read the state topics.
    placementFindings(
      found,
      [...usable.values()].flatMap(({ state }) => state.nearClusters()),
    ),
  ];
  return {
    findings: [findings, unreached, ...rest].flat(),
    patterns: [...(isListed ? patternCounts(found) : []), ...moved.patterns],
    selected: found.selected,
    moves: moved.moves,
  };
}

async function each<T>(
  items: Iterable<T>,
  work: (item: T) => Promise<readonly PlacedFinding[]>,
): Promise<PlacedFinding[]> {
  const turns = new ConcurrencyLimit(AT_ONCE);
  return (await Promise.all(Array.from(items, (item) => turns.run(() => work(item))))).flat();
}

/** Checks that the two kinds of URLs of each cluster lead to one cluster, and those of two clusters to two. */
async function checkIdentities({ clusters, listed }: Survey): Promise<readonly PlacedFinding[]> {
  const all = [...clusters.values()];
  const topicOn = (...some: readonly Cluster[]) =>
    [...listed].find(([topic, on]) => nameObstacle(topic) === undefined && some.every(({ name }) => on.has(name)))?.[0];
  return each(all, async (cluster) => {
    const own = topicOn(cluster);
    const findings = own === undefined ? [] : [...(await checkUrlsByTopic(own, cluster))];
    for (const earlier of all.slice(0, all.indexOf(cluster))) {
      const common = topicOn(cluster, earlier);
      if (common !== undefined && findings.length === 0)
        findings.push(...(await checkDistinct(common, cluster, earlier)));
    }
    return placed('clustersConfused', { cluster: cluster.name }, findings);
  });
}

/** Checks whether the namespaces of patterns can be listed, and whether the single brokers can be reached. */
async function checkReach(found: Survey, cluster: Cluster): Promise<readonly PlacedFinding[]> {
  const { name } = cluster;
  const findings = await each(watchedNamespaces(found.config, name), async (namespace) =>
    placed('namespaceUnreadable', { cluster: name, namespace }, await checkAccess(namespace, cluster)),
  );
  const known = [...(found.config.policies.get(name)?.keys() ?? [])];
  const served = known.filter((namespace) => topicsOn(found, namespace, name).length > 0);
  for (const namespace of served.slice(0, PROBED_NAMESPACES)) {
    findings.push(...placed('clusterUnreachable', { cluster: name }, await checkBrokersOf(namespace, cluster)));
  }
  return findings;
}

/** Rights are tried only if all brokers can be reached, because each request would otherwise wait for its time limit. */
async function checkTopic(found: Survey, topic: string, isReached: boolean): Promise<readonly PlacedFinding[]> {
  const { config, clusters, listed } = found;
  const settings = settingsFor(config, topic);
  const findings = await each(clusters.values(), async (cluster) => {
    const own = await checkTopicOn(topic, cluster, settings);
    const rights = isReached && own.length === 0 ? await checkRights(topic, cluster, settings.directions) : [];
    return placed('topicUnusable', { cluster: cluster.name, topic }, [...own, ...rights]);
  });
  const isComplete = settings.directions.flat().every((name) => listed.get(topic)?.has(name));
  if (settings.createTopics && !isComplete) {
    findings.push(...placed('topicMissing', { topic }, await creationFindings(topic, config, clusters)));
  }
  if (isComplete || config.topics.has(topic)) return findings;
  // Some clusters lack a topic that matches a pattern. This may be intended, so it is only advice.
  return findings.map((finding) => ({ ...finding, severity: 'advice' }));
}
