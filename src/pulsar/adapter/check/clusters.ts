/** While a supervisor replicates, it repeats these checks for the clusters and topics that it cannot use yet. */
import { isFault, placed, uncoveredFindings } from '../../../supervisor/core/health/index.js';
import {
  followsPolicies,
  replicates,
  type Selection,
  settingsFor,
  watchedNamespaces,
} from '../../../supervisor/core/selection/index.js';
import type { PlacedFinding, PoliciesRead } from '../../../supervisor/ports/index.js';
import type { CheckedClusters } from '../../../supervisor/ports/private/index.js';
import { nameObstacle } from '../admin/index.js';
import type { PulsarConnection } from '../connection/index.js';
import {
  checkAccess,
  checkAnswers,
  checkBrokersOf,
  checkCluster,
  checkDistinct,
  checkRights,
  checkTopicOn,
  checkUrlsByTopic,
  readPolicies,
  unknownName,
} from '../connection/index.js';
import { checkMoves } from '../move/index.js';
import { auditRetentionFindings } from './audit-retention.js';
import { changedDefaults } from './changed-defaults.js';
import { checkClassicTopics } from './classic.js';
import { each } from './each.js';
import { leftovers } from './leftovers.js';
import { legacyFindings } from './legacy-history.js';
import { ownTtls } from './own-ttls.js';
import { checkNamespace, checkStatePolicies, creationRights, topicsOn } from './policies.js';
import { scalingFindings } from './scaling.js';
import { scalableStandbys } from './standbys.js';
import { subscriptionFindings, waitingOnScalable } from './subscriptions.js';
import { type ClusterSurvey, survey } from './survey.js';

/** All namespaces have the same brokers, so a few are enough to reach them. */
const PROBED_NAMESPACES = 3;

export async function checkClusters(
  given: Selection,
  clusters: ReadonlyMap<string, PulsarConnection>,
): Promise<CheckedClusters> {
  // A file with only clusters serves commands on classic topics, which need neither scalable topics nor a state namespace.
  const isEmpty = given.topics.size === 0 && !given.moves?.size && !given.classicTopics?.size;
  const findings = await each(clusters.values(), async (cluster) =>
    placed(
      'clusterUnusable',
      { cluster: cluster.name },
      await (isEmpty ? checkAnswers(cluster, false) : checkCluster(cluster, replicates(given, cluster.name))),
    ),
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
  const selection = { ...given, policies };
  const { unlisted, ...found } = await survey(selection, usable);
  const confused = await checkIdentities(found);
  // All other answers may come from the wrong cluster.
  if (confused.length > 0) return { ...found, findings: [...findings, ...confused], usable: [], isListed: false };

  const unreached = await each(usable.values(), (cluster) => checkReach(found, cluster));
  const isListed = isSelectionKnown && !unreached.some(isFault) && unlisted.length === 0;
  const namespaces = new Set([...policies.values()].flatMap((all) => [...all.keys()]));
  const moved = await checkMoves(selection, usable);
  const classic = await checkClassicTopics(found, [...clusters.keys()]);
  const scalable = isListed ? await subscriptionFindings(found) : undefined;
  const ofTopics = await each(found.selected, (topic) => checkTopic(found, topic, isListed));
  // Advice on a topic that cannot be used would only repeat why.
  const unusable = new Set(ofTopics.flatMap(({ code, place }) => (code === 'topicUnusable' ? place.topic : [])));
  const sound = isListed ? found.selected.filter((topic) => !unusable.has(topic)) : [];
  const { ttls, findings: unreadTtls } = await ownTtls(found);
  const rest = [
    unlisted,
    unreadTtls,
    moved.findings,
    classic.findings,
    ofTopics,
    await each(sound, (topic) => scalingFindings(found, topic)),
    await each(sound, (topic) => legacyFindings(found, topic)),
    await auditRetentionFindings(found, sound, moved.moves),
    isListed ? await changedDefaults(found, ttls) : [],
    await creationRights(selection, usable, namespaces),
    await each(namespaces, (namespace) => checkNamespace(found, namespace, ttls)),
    await each(isEmpty ? [] : usable.values(), checkStatePolicies),
    scalable?.findings ?? [],
    await scalableStandbys(found, scalable?.found),
    uncoveredFindings([...classic.uncovered, ...(scalable?.uncovered ?? [])]),
    isSelectionKnown || !followsPolicies(selection)
      ? await each(usable.values(), (one) => leftovers(one, selection))
      : [],
    // The search for leftovers has connected to the state topics that exist.
    await waitingOnScalable(found, scalable?.found),
  ];
  return {
    ...found,
    findings: [findings, unreached, ...rest].flat(),
    usable: [...usable.keys()],
    isListed,
    // The search for leftovers has read the state topics.
    nearClusters: [...usable.values()].flatMap(({ state }) => state.nearClusters()),
    moved,
  };
}

/** Checks that the two kinds of URLs of each cluster lead to one cluster, and those of two clusters to two. */
async function checkIdentities({ clusters, listed }: ClusterSurvey): Promise<readonly PlacedFinding[]> {
  const all = [...clusters.values()];
  const topicOn = (...some: readonly PulsarConnection[]) =>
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
async function checkReach(found: ClusterSurvey, cluster: PulsarConnection): Promise<readonly PlacedFinding[]> {
  const { name } = cluster;
  const findings = await each(watchedNamespaces(found.selection, name), async (namespace) =>
    placed('namespaceUnreadable', { cluster: name, namespace }, await checkAccess(namespace, cluster, 'check')),
  );
  const known = [...(found.selection.policies.get(name)?.keys() ?? [])];
  const served = known.filter((namespace) => topicsOn(found, namespace, name).length > 0);
  for (const namespace of served.slice(0, PROBED_NAMESPACES)) {
    findings.push(...placed('clusterUnreachable', { cluster: name }, await checkBrokersOf(namespace, cluster)));
  }
  return findings;
}

/** Rights are tried only if all brokers can be reached, because each request would otherwise wait for its time limit. */
async function checkTopic(found: ClusterSurvey, topic: string, isReached: boolean): Promise<readonly PlacedFinding[]> {
  const { selection, clusters, listed } = found;
  const settings = settingsFor(selection, topic);
  const findings = await each(clusters.values(), async (cluster) => {
    const own = await checkTopicOn(topic, cluster, settings);
    const rights = isReached && own.length === 0 ? await checkRights(topic, cluster, settings.directions) : [];
    return placed('topicUnusable', { cluster: cluster.name, topic }, [...own, ...rights]);
  });
  const isComplete = settings.directions.flat().every((name) => listed.get(topic)?.has(name));
  if (isComplete || selection.topics.has(topic)) return findings;
  // Some clusters lack a topic that matches a pattern. This may be intended, so it is only advice.
  return findings.map((finding) => (finding.code === 'notChecked' ? finding : { ...finding, severity: 'advice' }));
}
