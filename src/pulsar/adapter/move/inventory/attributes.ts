/** The fates of the rights and properties of a source, and of the members of its namespace that are no policies. */

import { show } from '../../../../modules/errors.js';
import { namespaceOf } from '../../../../supervisor/core/selection/index.js';
import {
  isEmpty,
  namespacePath,
  POLICIES,
  type PolicyCall,
  permissionPath,
  persistentPath,
  scalablePolicyPath,
  type Values,
  valuesOf,
} from '../../admin/index.js';
import { labelOf } from '../../topic/index.js';
import { type Attributes, COPY, CREATED_FROM, type Entry, type Facts, FILLED_FROM, left } from './facts.js';

/**
 * True if the move may change the destination's namespace, because it creates or fills it. Any other namespace can have topics of
 * other applications, so its attributes are given to the destination topic alone. With `replaces`, the change would replace a value
 * of the namespace, which is the operator's unless the move has created it.
 */
export function ownsNamespace({ move, destination, willFill = false }: Facts, replaces = false): boolean {
  const hasMark = (mark: string) =>
    valuesOf(valuesOf(destination.namespace).properties)[mark] === labelOf(move.from, namespaceOf(move.topic));
  const creates = destination.namespace === 'missing' || hasMark(CREATED_FROM);
  return move.copyAttributes === true && (creates || (!replaces && (willFill || hasMark(FILLED_FROM))));
}

export function pathsOf({ name, partitions }: Attributes): { readonly topic: string; readonly namespace: string } {
  const topic = partitions === undefined ? scalablePolicyPath(name) : persistentPath(name);
  return { topic, namespace: `namespaces/${namespacePath(namespaceOf(name))}` };
}

export const ONLY_NAMESPACE =
  'only a namespace can have it, and the move leaves this namespace as the operator has set it';
const ONLY_TOPICS = 'only the moved topics have them, so new topics, dead letters and pattern consumers are refused';
export const NOT_COPIED = 'the destination lacks it';

/** An item that `call` carries at the start. `obstacle` says why no call can. */
function copied(
  { move, destination }: Facts,
  item: Pick<Entry, 'kind' | 'what'>,
  isThere: boolean,
  call: PolicyCall,
  obstacle?: string,
): Entry {
  if (isThere) return { ...item, fate: 'carried' };
  if (obstacle !== undefined) return left(item.kind, item.what, obstacle, 'set it on the destination');
  if (move.copyAttributes !== true) return left(item.kind, item.what, NOT_COPIED, COPY);
  // A grant replaces the actions of its role, so it could remove some that are hidden.
  if (item.kind === 'rights' && destination.namespace === 'unreadable')
    return left(item.kind, item.what, 'those of the destination cannot be read', 'set it on the destination');
  return { ...item, fate: 'carried', due: 'start', calls: [call] };
}

function namespaceObstacle(facts: Facts, replaces = false): string | undefined {
  const isOpen = facts.move.copyAttributes !== true || ownsNamespace(facts, replaces);
  return isOpen ? undefined : ONLY_NAMESPACE;
}

const listOf = (value: unknown): readonly string[] => (Array.isArray(value) ? value.map(String).sort() : []);
const union = (...lists: readonly (readonly string[])[]) => [...new Set(lists.flat())].sort();
const lacks = (list: readonly string[], wanted: readonly string[]) => wanted.some((one) => !list.includes(one));

function fullName({ name, partitions }: Attributes): string {
  return `${partitions === undefined ? 'topic' : 'persistent'}://${name}`;
}

/** The actions by role. Older brokers store the rights on a partitioned topic for each partition too. */
export function rightsOf(end: Attributes) {
  const { namespace } = end;
  const { namespace_auth, destination_auth, subscription_auth_roles } = valuesOf(valuesOf(namespace).auth_policies);
  const byKey = (value: unknown) => new Map(Object.entries(valuesOf(value)).map(([key, list]) => [key, listOf(list)]));
  const onTopic = new Map<string, readonly string[]>();
  for (const [topic, roles] of Object.entries(valuesOf(destination_auth))) {
    if (topic.replace(/-partition-\d+$/, '') !== fullName(end)) continue;
    for (const [role, actions] of byKey(roles)) onTopic.set(role, union(onTopic.get(role) ?? [], actions));
  }
  return { onTopic, onNamespace: byKey(namespace_auth), onSubscriptions: byKey(subscription_auth_roles) };
}

/** Rights are only added, so the destination keeps those that it has. */
export function* rightEntries(facts: Facts): Iterable<Entry> {
  const { source, destination } = facts;
  const [wanted, has, paths] = [rightsOf(source), rightsOf(destination), pathsOf(destination)];
  for (const level of ['onNamespace', 'onTopic'] as const) {
    const isShared = level === 'onNamespace' && ownsNamespace(facts);
    for (const [role, actions] of wanted[level]) {
      const [onNamespace = [], onTopic = []] = [has.onNamespace.get(role), has.onTopic.get(role)];
      const whatOn = (place: string) => `the permissions of ${role} on the ${place} (${actions.join(', ')})`;
      const isNarrowed = level === 'onNamespace' && !isShared && lacks(onNamespace, actions);
      const what = whatOn(level === 'onTopic' || isNarrowed ? 'topic' : 'namespace');
      const path = isShared
        ? `${paths.namespace}/permissions/${encodeURIComponent(role)}`
        : permissionPath(fullName(destination), role);
      const call = { method: 'POST', path, body: union(isShared ? onNamespace : onTopic, actions) } as const;
      const isThere = !lacks(isShared ? onNamespace : union(onNamespace, onTopic), actions);
      const entry = copied(facts, { kind: 'rights', what }, isThere, call);
      if (!isNarrowed || entry.fate === 'carried') yield entry;
      if (!isNarrowed) continue;
      const remedy = facts.move.copyAttributes === true ? 'grant them on the namespace of the destination' : COPY;
      yield left(
        'rights',
        whatOn('namespace'),
        entry.fate === 'carried' ? ONLY_TOPICS : (entry.why ?? NOT_COPIED),
        remedy,
      );
    }
  }
  for (const [name, roles] of wanted.onSubscriptions) {
    if (!ownsNamespace(facts) && source.subscriptions.every((one) => one.name !== name)) continue;
    const present = has.onSubscriptions.get(name) ?? [];
    const what = `the limit of the subscription ${name} to ${roles.join(', ')}`;
    const path = `${paths.namespace}/permissions/subscription/${encodeURIComponent(name)}`;
    const call = { method: 'POST', path, body: union(present, roles) } as const;
    const entry = copied(facts, { kind: 'rights', what }, !lacks(present, roles), call, namespaceObstacle(facts));
    // The limit would keep the cut-over itself from the subscription.
    yield entry.due === undefined ? entry : { ...entry, due: 'cutover', isShared: true };
  }
  const admins = listOf(valuesOf(source.tenant).adminRoles);
  if (admins.length === 0 || destination.tenant === 'unreadable') return;
  const what = `the admin roles of the tenant (${admins.join(', ')})`;
  if (destination.tenant === 'missing') yield { kind: 'rights', what, fate: 'carried', due: 'start' };
  else if (!lacks(listOf(destination.tenant.adminRoles), admins)) yield { kind: 'rights', what, fate: 'carried' };
  else yield left('rights', what, 'the move changes no tenant that exists', 'add them on the destination');
}

/** Brokers and isthmus keep their own state in these properties. */
const IS_INTERNAL = /^(pulsar\.topic\.epoch$|PULSAR\.SHADOW_SOURCE$|isthmus\.)/;

export function withoutInternal(properties: Values): Values {
  return Object.fromEntries(Object.entries(properties).filter(([name]) => !IS_INTERNAL.test(name)));
}

export function* propertyEntries(facts: Facts): Iterable<Entry> {
  const { source, destination } = facts;
  const paths = pathsOf(destination);
  const ofNamespace = ({ namespace }: Attributes) => valuesOf(valuesOf(namespace).properties);
  const isFixed = destination.partitions === undefined && destination.isMissing !== true;
  const immutable = isFixed ? 'a scalable topic gets its properties only when it is created' : undefined;
  const present = ofNamespace(destination);
  const replaces = Object.entries(withoutInternal(ofNamespace(source))).some(
    ([name, value]) => (present[name] ?? value) !== value,
  );
  for (const [level, all, has, obstacle] of [
    ['namespace', ofNamespace(source), present, namespaceObstacle(facts, replaces)],
    ['topic', source.properties, destination.properties, immutable],
  ] as const) {
    const wanted = Object.entries(withoutInternal(all));
    if (wanted.length === 0) continue;
    const what = `the properties of the ${level} (${wanted.map(([name]) => name).join(', ')})`;
    const call = { method: 'PUT', path: `${paths[level]}/properties`, body: Object.fromEntries(wanted) } as const;
    const isThere = wanted.every(([name, value]) => has[name] === value);
    yield copied(facts, { kind: 'properties', what }, isThere, call, obstacle);
  }
}

/** A move does not set them: they are sized for the brokers of the source, and replication writes into the policy of a topic. */
export function* scalingEntries({ source, destination }: Facts): Iterable<Entry> {
  if (destination.partitions !== undefined) return;
  const policies = {
    'autoScalePolicy of the topic': (end: Attributes) => end.autoScalePolicy,
    'scalableTopicAutoScalePolicy of the namespace': (end: Attributes) =>
      valuesOf(end.namespace).scalableTopicAutoScalePolicy,
  };
  for (const [name, policyOf] of Object.entries(policies)) {
    const set = Object.entries(valuesOf(policyOf(source))).filter(([, value]) => value !== null);
    if (set.length === 0) continue;
    const wanted = Object.fromEntries(set);
    const what = `the policy ${name} (${describeValue(wanted)})`;
    if (contains(policyOf(destination), wanted)) yield { kind: 'policies', what, fate: 'carried' };
    else yield left('policies', what, 'the destination splits and merges by other rules', 'set it on the destination');
  }
}

/** These members of a namespace say how one cluster balances, stores, measures or replicates it. No client sees them. */
const OF_ONE_CLUSTER = [
  ...['bundles', 'allowed_clusters', 'deleted', 'migrated', 'clusterThatCanDeleteNamespace', 'antiAffinityGroup'],
  ...['offload_threshold', 'offload_threshold_in_seconds', 'offload_deletion_lag_ms', 'latency_stats_sample_rate'],
  ...['deduplicationSnapshotIntervalSeconds', 'allowed_topic_property_keys_for_metrics'],
  ...['clusterDispatchRate', 'replicatorDispatchRate', 'is_allow_auto_update_schema_with_replicator'],
];
const NOT_KNOWN = 'this version of isthmus does not know it';
const KNOWN = new Set([
  ...OF_ONE_CLUSTER,
  'auth_policies',
  'properties',
  'scalableTopicAutoScalePolicy',
  ...POLICIES.map(({ key }) => key),
]);

const KNOWN_RIGHTS = ['namespace_auth', 'destination_auth', 'subscription_auth_roles'];

/** The members of a namespace and of its permissions that are set, and that this version does not know. */
export function unknownMembers({ namespace }: Attributes): ReadonlyMap<string, unknown> {
  const all = [
    ...Object.entries(valuesOf(namespace)).filter(([key]) => !KNOWN.has(key)),
    ...Object.entries(valuesOf(valuesOf(namespace).auth_policies))
      .filter(([key]) => !KNOWN_RIGHTS.includes(key))
      .map(([key, value]) => [`auth_policies.${key}`, value] as const),
  ];
  return new Map(all.filter(([, value]) => !isEmpty(value) && value !== false && value !== ''));
}

/** Names what cannot be read or understood. It may be anything, so it counts as something that can lose a message. */
export function* unknownEntries({ move, source, destination }: Facts): Iterable<Entry> {
  for (const [{ namespace, policies, refusal }, end] of [
    [source, 'source'],
    [destination, 'destination'],
  ] as const) {
    if (namespace !== 'unreadable' && policies !== 'unreadable') continue;
    const remedy = `give the cluster ${end === 'source' ? move.from : move.to} the layoutToken of a tenant admin`;
    const why = refusal ?? 'the credentials may not read them';
    yield {
      ...left('unknown', `the policies and permissions of the ${end}`, why, remedy, true),
      name: 'unreadPolicies',
    };
  }
  if (move.from !== move.to && (source.broker === undefined || destination.broker === undefined)) {
    const why = "only a super-user may read them, so Pulsar's defaults were compared";
    yield left('policies', 'the default policies of the brokers', why, 'compare their retention and time to live');
  }
  if (typeof source.namespace === 'string') return;
  const why = 'no client sees how a cluster balances, stores and measures it';
  yield { kind: 'policies', what: 'the bundles, offloading and metrics of the namespace', fate: 'harmless', why };
  const present = unknownMembers(destination);
  for (const [key, value] of unknownMembers(source)) {
    const what = `the policy ${key} of the namespace (${describeValue(value)})`;
    if (contains(present.get(key), value)) yield { kind: 'unknown', what, fate: 'carried' };
    else yield { ...left('unknown', what, NOT_KNOWN, 'set it on the destination', true), name: key };
  }
}

/** True if `has` equals `wanted`. It may have more members, because newer brokers add some. Lists are sets. */
export function contains(has: unknown, wanted: unknown): boolean {
  if (Array.isArray(wanted)) return Array.isArray(has) && sorted(has) === sorted(wanted);
  if (typeof wanted !== 'object' || wanted === null) return has === wanted;
  const members: Values = valuesOf(has);
  return has !== undefined && Object.entries(wanted).every(([name, one]) => contains(members[name] ?? null, one));
}

function sorted(list: readonly unknown[]): string {
  return String(list.map((one) => JSON.stringify(one)).sort());
}

const MAX_VALUE_LENGTH = 160;

export function describeValue(value: unknown): string {
  const text = typeof value === 'object' ? JSON.stringify(value).replace(/^[{[]|[\]}]$|"/g, '') : show(value);
  const spaced = text.replace(/[:,]/g, '$& ').replaceAll('"', '');
  return spaced.length > MAX_VALUE_LENGTH ? `${spaced.slice(0, MAX_VALUE_LENGTH)}...` : spaced;
}
