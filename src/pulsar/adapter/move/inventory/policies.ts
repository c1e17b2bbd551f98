/** The fates of the policies that apply to a source. A policy of a topic overrides that of its namespace, and that the broker's. */
import type { InventoryKind } from '../../../../supervisor/core/selection/index.js';
import {
  POLICIES,
  type Policy,
  policyCall,
  policyNamed,
  policyValue,
  SCALABLE_POLICIES,
  scopesOf,
  subscriptionRate,
  valuesOf,
} from '../../admin/index.js';
import { contains, describeValue, ONLY_NAMESPACE, ownsNamespace, pathsOf } from './attributes.js';
import { withConflicts } from './conflicts.js';
import { type Attributes, COPY, type Entry, type Facts, left, type Setting } from './facts.js';

/** These policies are set before the first copy. Any other one could delete, refuse or slow down copies, and waits for the cut-over. */
const FIRST = [
  'retention',
  'compactionThreshold',
  'schemaCompatibilityStrategy',
  'schemaAutoUpdateCompatibilityStrategy',
];

const STORAGE = 'no client sees where a cluster stores entries';
const HARMLESS: Readonly<Record<string, string>> = { persistence: STORAGE, offloadPolicies: STORAGE };

const NOT_PORTABLE: Readonly<Record<string, string>> = {
  entryFilters: 'the filters are programs that are installed in the brokers',
  resourceGroup: 'the group is defined on one cluster',
};

/** These belong to the replicators of the source. */
const REPLICATION = ['replication', 'shadowTopics'];

/** Returns limits of what a policy keeps, so that a lower limit deletes more. */
type Kept = (value: unknown) => readonly number[];

const UNLIMITED = Number.POSITIVE_INFINITY;
const limit = (value: unknown) => (Number(value) > 0 ? Number(value) : UNLIMITED);

function keptByQuota(value: unknown): readonly number[] {
  const { policy, limitSize, limitTime } = valuesOf(value);
  return policy === 'consumer_backlog_eviction' ? [limit(limitSize), limit(limitTime)] : [UNLIMITED, UNLIMITED];
}

function keptByRetention(value: unknown): readonly number[] {
  const limits = [valuesOf(value).retentionTimeInMinutes, valuesOf(value).retentionSizeInMB].map(Number);
  return limits.map((one) => (limits.includes(0) ? 0 : limit(one)));
}

/** The seconds after which a topic is deleted in spite of its subscriptions. */
export function idleSeconds(value: unknown): number {
  const { deleteWhileInactive, inactiveTopicDeleteMode, maxInactiveDurationSeconds } = valuesOf(value);
  const deletes = deleteWhileInactive === true && inactiveTopicDeleteMode === 'delete_when_subscriptions_caught_up';
  return deletes ? Number(maxInactiveDurationSeconds) : UNLIMITED;
}

const DELETING: Readonly<Record<string, readonly [InventoryKind, Kept]>> = {
  retention: ['retention', keptByRetention],
  // Compaction keeps the last message of each key for ever.
  compactionThreshold: ['retention', (bytes) => [Number(bytes) > 0 ? 1 : 0]],
  messageTTL: ['expiry', (seconds) => [limit(seconds)]],
  subscriptionExpirationTime: ['expiry', (minutes) => [limit(minutes)]],
  backlogQuota: ['expiry', keptByQuota],
  'backlogQuota for age': ['expiry', keptByQuota],
  inactiveTopicPolicies: ['expiry', (value) => [idleSeconds(value)]],
};

/** The policies that decide how long messages are kept. */
export const KEEPING: readonly string[] = Object.keys(DELETING);

/** The values of one policy at one end. */
export function levelsOf(policy: Policy, { policies, namespace, broker = {} }: Attributes) {
  const reported = policy.key === undefined ? undefined : valuesOf(namespace)[policy.key];
  const { local, global } = policies === 'unreadable' ? {} : scopesOf(policies, policy.name);
  const topic = local ?? global;
  const ofNamespace = policyValue(policy, reported, String(broker.clusterName));
  const inherited = ofNamespace ?? policy.ofBroker?.(broker);
  return { local, global, topic, ofNamespace, inherited, applied: topic ?? inherited };
}

export function listedIn(policy: 'replication' | 'shadowTopics', end: Attributes): readonly string[] {
  return Object.values(valuesOf(levelsOf(policyNamed(policy), end).applied)).map(String);
}

export function* policyEntries(facts: Facts): Iterable<Entry> {
  const { source, destination } = facts;
  if ([source, destination].some((end) => end.namespace === 'unreadable' || end.policies === 'unreadable')) return;
  const policies = policiesOf(source.subscriptions).filter(({ name }) => !REPLICATION.includes(name));
  yield* withConflicts(
    policies.flatMap((policy) => [...entriesOf(policy, facts)]),
    facts,
  );
}

/** All policies that a topic with these subscriptions can have. */
export function policiesOf(subscriptions: Facts['source']['subscriptions']): readonly Policy[] {
  return [...POLICIES, ...subscriptions.flatMap(({ name, isDurable }) => (isDurable ? subscriptionRate(name) : []))];
}

function* entriesOf(policy: Policy, facts: Facts): Iterable<Entry> {
  const [wanted, has] = [levelsOf(policy, facts.source), levelsOf(policy, facts.destination)];
  const isDefault = wanted.ofNamespace === undefined && isSame(wanted.inherited, policy.ofBroker?.({}));
  const inherited = isDefault ? keptWhileIdle(policy, facts) : wanted.inherited;
  const owner = wanted.ofNamespace === undefined ? 'the brokers' : 'the namespace';
  const replaces = has.ofNamespace !== undefined && !contains(has.ofNamespace, inherited);
  const isMirrored = ownsNamespace(facts, replaces) && inherited !== undefined;
  if (isMirrored) yield entryOf(policy, facts, { owner, value: inherited, has: has.inherited, scope: 'namespace' });
  if (wanted.global !== undefined && carriesGlobal(policy, facts)) {
    yield entryOf(policy, facts, { owner: 'the topic', value: wanted.global, has: has.global, scope: 'global' });
    // A local value of the destination would override the global one.
    if ((wanted.local ?? has.local) !== undefined)
      yield entryOf(policy, facts, { owner: 'the topic', value: wanted.topic, has: has.local, scope: 'local' });
  } else if (wanted.topic !== undefined) {
    // The topic needs a value of its own if that of its namespace is about to change.
    const present = isMirrored ? has.topic : has.applied;
    yield entryOf(policy, facts, { owner: 'the topic', value: wanted.topic, has: present, scope: 'local' });
  } else if (inherited !== undefined && !isMirrored) {
    const entry = entryOf(policy, facts, { owner, value: inherited, has: has.applied, scope: 'local' });
    const isNarrowed = entry.fate === 'carried' && !contains(has.inherited, inherited);
    yield isNarrowed ? { ...entry, why: 'only to the moved topics, not to later ones' } : entry;
  } else {
    const extra = isMirrored ? has.topic : has.applied;
    if (extra !== undefined && !isSame(extra, wanted.applied)) yield* extraOf(policy, extra, wanted.applied);
  }
}

/** False if the destination shares its global policies with the source, because an undo would then remove those of the source. */
function carriesGlobal(policy: Policy, facts: Facts): boolean {
  const { move, source, destination } = facts;
  const isShared =
    move.as === move.topic && getsGlobalPolicies(String(source.broker?.clusterName ?? move.from), destination);
  return (
    move.copyAttributes === true &&
    !isShared &&
    (NOT_PORTABLE[policy.name] ?? topicObstacle(policy, facts)) === undefined
  );
}

/** Global policies travel in a topic of the namespace, so the replication policy of a single topic does not count. */
export function getsGlobalPolicies(cluster: string, { namespace }: Attributes): boolean {
  const clusters = Object.values(valuesOf(valuesOf(namespace).replication_clusters));
  return clusters.length > 1 && clusters.includes(cluster);
}

/** Brokers delete an idle topic that has no subscription, with its schemas and policies. Returns the policy that prevents that. */
function keptWhileIdle({ name }: Policy, { source, destination }: Facts): unknown {
  const deletes = ({ broker }: Attributes) => broker?.brokerDeleteInactiveTopicsEnabled;
  const isAtRisk = destination.partitions !== undefined && !source.subscriptions.some(({ isDurable }) => isDurable);
  return name === 'inactiveTopicPolicies' && isAtRisk && deletes(source) === 'false' && deletes(destination) === 'true'
    ? {
        inactiveTopicDeleteMode: 'delete_when_no_subscriptions',
        maxInactiveDurationSeconds: 60,
        deleteWhileInactive: false,
      }
    : undefined;
}

interface Wanted {
  readonly owner: string;
  readonly value: unknown;
  /** The value on the destination. */
  readonly has: unknown;
  /** Where the destination gets the value. */
  readonly scope: Setting['scope'];
}

function entryOf(policy: Policy, facts: Facts, { owner, value, has, scope }: Wanted): Entry {
  const { name } = policy;
  const { move, destination } = facts;
  const kind = DELETING[name]?.[0] ?? 'policies';
  const isGlobal = scope === 'global';
  const level = scope === 'namespace' ? scope : 'topic';
  const what = `the ${isGlobal ? 'global ' : ''}policy ${name} of ${owner} (${describeValue(value)})`;
  const path = pathsOf(destination)[level];
  // A namespace gets its last policies after all its moves. Until then, brokers could delete an idle topic that is cut over.
  const isLast = !FIRST.includes(name) && !keepsIdleTopics(name, value);
  if (HARMLESS[name] !== undefined) return { kind, what, fate: 'harmless', why: HARMLESS[name] };
  if (contains(has, value)) {
    const isLifted =
      isLast && level === 'topic' && levelsOf(policy, destination)[isGlobal ? 'global' : 'local'] !== undefined;
    return { kind, what, fate: 'carried', undoCalls: isLifted ? [policyCall(policy, path, undefined, isGlobal)] : [] };
  }
  const canLose = keepsLess(name, has, value);
  const obstacle = NOT_PORTABLE[name] ?? (level === 'topic' ? topicObstacle(policy, facts) : undefined);
  if (obstacle === undefined && move.copyAttributes === true) {
    const calls = [policyCall(policy, path, value, isGlobal)];
    const isShared = level === 'namespace';
    return {
      kind,
      what,
      fate: 'carried',
      due: isLast ? 'cutover' : 'start',
      calls,
      isShared,
      canLose,
      sets: { policy, value, scope },
    };
  }
  if (name === 'retention' && !canLose) return { kind, what, fate: 'harmless', why: 'the destination keeps more' };
  const present = `the destination has ${has === undefined ? 'none' : describeValue(has)}`;
  const why = `${present}${canLose ? ', so it deletes messages that the source keeps' : ''}`;
  if (obstacle === undefined) return left(kind, what, why, COPY, canLose);
  return left(kind, what, `${why}, and ${obstacle}`, 'set it on the destination, or on its namespace', canLose);
}

function topicObstacle({ name, onTopic }: Policy, { move, destination }: Facts): string | undefined {
  if (move.copyAttributes !== true) return undefined;
  if (onTopic === false) return ONLY_NAMESPACE;
  if (destination.partitions === undefined && (destination.lacksTopicPolicies || !SCALABLE_POLICIES.includes(name)))
    return `on ${move.to}, a scalable topic gets this policy only from its namespace`;
  const isOff = ['topicLevelPoliciesEnabled', 'systemTopicEnabled'].some(
    (one) => destination.broker?.[one] === 'false',
  );
  return isOff || destination.lacksTopicPolicies
    ? `the brokers of ${move.to} have no policies for single topics`
    : undefined;
}

/** A policy that only the destination has. The move never removes one. */
function* extraOf({ name }: Policy, value: unknown, ofSource: unknown): Iterable<Entry> {
  const kind = DELETING[name]?.[0] ?? 'policies';
  const what = `the absence of the policy ${name}`;
  const canLose = keepsLess(name, value, ofSource);
  if (HARMLESS[name] !== undefined || (kind === 'retention' && !canLose) || keepsIdleTopics(name, value)) return;
  const why = `the destination has ${describeValue(value)}${canLose ? ', so it deletes messages that the source keeps' : ''}`;
  yield left(kind, what, why, 'remove it from the destination', canLose);
}

function keepsIdleTopics(name: string, value: unknown): boolean {
  return name === 'inactiveTopicPolicies' && valuesOf(value).deleteWhileInactive === false;
}

export function keepsLess(name: string, has: unknown, wanted: unknown): boolean {
  const kept = DELETING[name]?.[1];
  return kept?.(has).some((one, i) => one < (kept(wanted)[i] ?? 0)) ?? false;
}

function isSame(a: unknown, b: unknown): boolean {
  return contains(a, b) && contains(b, a);
}
