/** Compares the policies of the namespaces with what replication needs of them. */

import { messageOf } from '../../../modules/errors.js';
import { placed, placeText } from '../../../supervisor/core/health/index.js';
import {
  allSettings,
  createsWithAttributes,
  isPattern,
  matches,
  namespaceOf,
  type Selection,
  settingsFor,
} from '../../../supervisor/core/selection/index.js';
import { CREATION_RIGHTS } from '../../../supervisor/core/topic-creation/index.js';
import type { PlacedFinding } from '../../../supervisor/ports/index.js';
import {
  type AdminFailure,
  isAbsent,
  type NamespaceRules,
  namespaceRules,
  rulesOf,
  scalableValues,
} from '../admin/index.js';
import type { PulsarConnection } from '../connection/index.js';
import { checkStateIsLocal, delayFindings, policyFindings, statePolicyFindings } from '../connection/index.js';
import { subscriptionsOf } from '../topic/index.js';
import { notChecked, policiesHidden } from './not-checked.js';
import type { OwnTtls } from './own-ttls.js';
import type { ClusterSurvey } from './survey.js';

const TRANSACTIONS = {
  severity: 'advice',
  what: 'transactions are enabled',
  remedy: 'a transaction that stays open on a segment delays the takeover of that segment until it ends',
} as const;

/** The topics of a namespace that are replicated from or to a cluster. A pattern stands for the topics that it will select. */
export function topicsOn(
  { selection, selected }: ClusterSurvey,
  namespace: string,
  cluster: string,
): readonly string[] {
  const coming = [...selection.topics.keys()].filter(isPattern).flatMap((pattern) => {
    const topic = `${namespace}/${pattern.split('/')[2]}`;
    return matches(pattern, topic) ? topic : [];
  });
  return [...selected.filter((topic) => namespaceOf(topic) === namespace), ...coming].filter((topic) =>
    settingsFor(selection, topic).directions.flat().includes(cluster),
  );
}

export async function checkNamespace(
  found: ClusterSurvey,
  namespace: string,
  ttls: OwnTtls,
): Promise<readonly PlacedFinding[]> {
  const used = [...found.clusters.values()].filter(({ name }) => topicsOn(found, namespace, name).length > 0);
  const read = await Promise.all(used.map(({ admin }) => namespaceRules(admin, namespace)));
  const rules = new Map(read.map((one, i) => [used[i]?.name, one.type === 'ok' ? one.value : undefined]));
  const all = used.map(async (cluster, i) => {
    const own = rules.get(cluster.name);
    const place = { cluster: cluster.name, namespace };
    const where = `namespace ${namespace} on cluster ${cluster.name}`;
    const result = read[i];
    if (result !== undefined && result.type !== 'ok') return unread(place, 'its policies', result);
    if (own === undefined) return [policiesHidden(place)];
    const topics = topicsOn(found, namespace, cluster.name);
    const uses = await Promise.all(topics.map((topic) => useOf(found, topic, cluster, own)));
    const sources = [...new Set(uses.flatMap(({ from }) => from))].map((name) => rules.get(name));
    const notes = policyFindings(own, { topics: uses, sources }).map((note) => ({ ...note, where }));
    const ofBrokers = own.transactions === true ? [{ ...TRANSACTIONS, where: `cluster ${cluster.name}` }] : [];
    return [
      ...placed('policyLimits', place, notes),
      ...placed('policyLimits', { cluster: cluster.name }, ofBrokers),
      ...uses.flatMap(({ findings }) => findings),
      ...topics.flatMap((topic) => ownExpiry(ttls, cluster.name, topic)),
    ];
  });
  return (await Promise.all([...all, ownDelays(found, namespace, used, rules)])).flat();
}

/** Compares the limits of delayed delivery where a topic has its own on any cluster. */
async function ownDelays(
  { selection, selected }: ClusterSurvey,
  namespace: string,
  clusters: readonly PulsarConnection[],
  rules: ReadonlyMap<string | undefined, NamespaceRules | undefined>,
): Promise<readonly PlacedFinding[]> {
  const wanted = new Set(selected);
  const own = new Map<string, ReadonlyMap<string, unknown>>();
  for (const { name, admin } of clusters.filter(({ name }) => rules.get(name) !== undefined)) {
    const read = await scalableValues(admin, namespace, 'delayedDelivery', (topic) => wanted.has(topic));
    if (read.type !== 'ok') return unread({ cluster: name, namespace }, 'the policies of its topics', read);
    own.set(name, read.value);
  }
  const delayOf = (cluster: string, topic: string) => {
    const policy = own.get(cluster)?.get(topic);
    const applied =
      policy === undefined ? rules.get(cluster) : rulesOf({ delayed_delivery_policies: policy }, undefined);
    return applied?.maxDeliveryDelayMs ?? 'unknown';
  };
  const topics = new Set([...own.values()].flatMap((values) => [...values.keys()]));
  return [...topics].flatMap((topic) =>
    clusters.flatMap(({ name: cluster }) => {
      const sources = settingsFor(selection, topic).directions.filter(([, to]) => to === cluster);
      const notes = delayFindings(
        delayOf(cluster, topic),
        sources.map(([from]) => delayOf(from, topic)),
      );
      const place = { cluster, topic };
      return placed(
        'policyLimits',
        place,
        notes.map((note) => ({ ...note, where: placeText(place) })),
      );
    }),
  );
}

/** Other checks report what a cluster should have and lacks. */
function unread(place: PlacedFinding['place'], what: string, failure: AdminFailure): readonly PlacedFinding[] {
  return isAbsent(failure) ? [] : [notChecked(place, what, failure.reason)];
}

function ownExpiry(ttls: OwnTtls, cluster: string, topic: string): readonly PlacedFinding[] {
  const seconds = ttls.get(cluster)?.get(topic);
  if (!seconds) return [];
  const [place, what] = [{ cluster, topic }, `its own policy lets messages expire after ${seconds} s`];
  const remedy = 'replication must not stand still for longer';
  return [{ severity: 'advice', code: 'policyLimits', place, where: placeText(place), what, remedy }];
}

async function useOf(
  { selection, listed }: ClusterSurvey,
  topic: string,
  cluster: PulsarConnection,
  rules: NamespaceRules,
) {
  const { name, admin, subscriptionPrefix } = cluster;
  const { directions } = settingsFor(selection, topic);
  const from = directions.flatMap(([source, destination]) => (destination === name ? source : []));
  const to = directions.flatMap(([source, destination]) => (source === name ? destination : []));
  const use = { from, sources: from.length, destinations: to.length, subscriptions: 0, findings: [] };
  if (!listed.get(topic)?.has(name) || (rules.maxSubscriptionsPerTopic === 0 && rules.createsSubscriptions)) return use;
  const [layout, stats] = await Promise.all([admin.scalableLayout(topic), admin.subscriptions(topic)]);
  if (layout.type !== 'ok') return { ...use, findings: unread({ cluster: name, topic }, 'its segments', layout) };
  if (stats.type !== 'ok') return { ...use, findings: unread({ cluster: name, topic }, 'its subscriptions', stats) };
  const subscriptions = [...stats.value.keys()].filter((one) => !one.startsWith(`${subscriptionPrefix}.`)).length;
  // The admin REST API creates a subscription only on active segments. On the others, the first consumer creates it.
  const lacking = [...layout.value.segments.values()].filter(
    ({ segmentId, state }) =>
      state === 'sealed' &&
      to.some((destination) => {
        const own = stats.value.get(subscriptionsOf(subscriptionPrefix, name, destination).subscription);
        return !own?.backlogs.has(segmentId) && !own?.unavailable.includes(segmentId);
      }),
  );
  if (rules.createsSubscriptions || lacking.length === 0) return { ...use, subscriptions };
  const finding: PlacedFinding = {
    severity: 'fault',
    code: 'policyBlocks',
    place: { cluster: name, topic },
    where: `topic ${topic} on cluster ${name}`,
    what: 'it has segments that were sealed before isthmus subscribed, and consumers may not create subscriptions',
    remedy: 'allow autoSubscriptionCreation until these segments are replicated',
  };
  return { ...use, subscriptions, findings: [finding] };
}

/** Checks the policies of the state namespace, if it exists. */
export async function checkStatePolicies(cluster: PulsarConnection): Promise<readonly PlacedFinding[]> {
  const { name, admin, stateNamespace } = cluster;
  const place = { cluster: name, namespace: stateNamespace };
  const read = await namespaceRules(admin, stateNamespace);
  if (read.type !== 'ok') return unread(place, 'its policies', read);
  const replicated = await checkStateIsLocal(cluster).catch(messageOf);
  if (typeof replicated === 'string') return [notChecked(place, 'its policies', replicated)];
  const where = `state namespace ${stateNamespace} on cluster ${name}`;
  const notes = (read.value ? statePolicyFindings(read.value) : []).map((note) => ({ ...note, where }));
  return [
    ...placed('policyBlocks', place, notes),
    ...placed('stateNotPrepared', { cluster: name }, replicated ?? []),
    ...(read.value && replicated ? [] : [policiesHidden(place)]),
  ];
}

/** Reports the clusters on which the configured Pulsar role may not create topics, or may not read the policies for them. */
export async function creationRights(
  selection: Selection,
  clusters: ReadonlyMap<string, PulsarConnection>,
  namespaces: Iterable<string>,
): Promise<readonly PlacedFinding[]> {
  const findings: PlacedFinding[] = [];
  for (const { name, admin } of clusters.values()) {
    const isTarget = allSettings(selection).some(
      ({ createTopics, directions }) => createTopics && directions.some(([, to]) => to === name),
    );
    const isRead = allSettings(selection).some(
      (settings) => createsWithAttributes(settings) && settings.directions.some(([from]) => from === name),
    );
    if (!isTarget && !isRead) continue;
    for (const namespace of namespaces) {
      // Probe the permission to create topics by reading the namespace policies: both require a tenant admin.
      const policies = await admin.namespacePolicies(namespace);
      if (policies.type !== 'unauthorized') continue;
      const place = { cluster: name, namespace };
      const found = { code: 'namespaceUnreadable', place, where: placeText(place) } as const;
      if (isTarget) {
        const what = `this role must not create topics: ${policies.reason}`;
        findings.push({ ...found, severity: 'fault', what, remedy: CREATION_RIGHTS });
      } else {
        const what = `a missing topic is created only if this role may read the policies of its source: ${policies.reason}`;
        const remedy = 'name a layoutToken of a tenant admin, or set copyAttributes to false';
        findings.push({ ...found, severity: 'advice', what, remedy });
      }
    }
  }
  return findings;
}
