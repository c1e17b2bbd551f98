/** Says whether a topic works on a standby. `check`, the plan of a cut-over and the dry run of `switch` all use this comparison. */
import { EVICTION, policyNamed, valuesOf } from '../../admin/index.js';
import { describeValue } from './attributes.js';
import type { Clients, StandbyGap } from './facts.js';
import { getsGlobalPolicies, KEEPING, keepsLess, levelsOf, listedIn } from './policies.js';
import {
  appliedOn,
  clientDoubts,
  clientRefusals,
  forbids,
  isReadable,
  producerRefusals,
  REFUSING,
  type Side,
  schemaRefusals,
} from './standby-clients.js';
import { schemaConflict, schemaRejection } from './standby-schemas.js';

export type Active = Side & Pick<Clients, 'hasExclusiveProducer' | 'replication'>;

/** A standby whose attributes are not known. */
export interface Unread {
  readonly cluster: string;
  readonly unread: string;
  /** True if isthmus may read them, but has got no answer. */
  readonly isSilent?: boolean;
}

type Gap = Omit<StandbyGap, 'standby'>;

/** Syncing keeps the subscription of a standby from expiring, so that policy is no difference. */
const NEEDED = [...KEEPING.filter((name) => name !== 'subscriptionExpirationTime'), 'deduplication'];

export const COMPARED_POLICIES = [...NEEDED, ...REFUSING, 'delayedDelivery', 'replication'].map(policyNamed);

/** A pure function. The gaps that keep all messages from the standby come first. */
export function compareStandby(
  active: Active,
  standby: Side | Unread,
  subscriptions: readonly string[],
): readonly StandbyGap[] {
  const shape = 'unread' in standby ? [] : [...shapeGaps(active, standby)];
  const gaps = [
    // A wrong shape explains a replicator that cannot connect.
    ...(shape.length > 0 ? shape : replicatorGaps(active, standby)),
    ...exclusiveGaps(active, standby),
    ...otherGaps(active, standby, subscriptions),
  ];
  return gaps.map((gap) => ({ ...gap, standby: standby.cluster }));
}

function otherGaps(active: Side, standby: Side | Unread, subscriptions: readonly string[]): readonly Gap[] {
  if (!('unread' in standby)) return [...attributeGaps(active, standby, subscriptions)];
  const conflict = isCopied(active, standby.cluster) ? schemaConflict(active, standby.cluster) : undefined;
  return [...(conflict ? [conflict] : []), unreadGap(active, standby)];
}

/**
 * Returns the remedy for a replicator that is connected and gets no copy confirmed, if the comparison shows why the standby may reject
 * a copy. A broker writes the real cause only into its log.
 */
export function rejectionRemedy(active: Side, standby: Side | Unread): string | undefined {
  const gaps = otherGaps(active, standby, []);
  const proven = gaps.filter(({ rejectsSchema }) => rejectsSchema);
  const suspects = proven.length > 0 ? proven : gaps.filter(({ mayRejectCopies }) => mayRejectCopies);
  if (suspects.length === 0) return undefined;
  const steps = suspects.map(({ what, remedy }) => `${remedy} (${what.split('. ')[0]})`);
  return `${steps.join('; ')}. Then unload the topic on ${active.cluster}`;
}

function* shapeGaps(active: Side, standby: Side): Iterable<Gap> {
  if (standby.namespace === 'missing') {
    yield { kind: 'shape', what: `${standby.cluster} lacks the namespace`, remedy: 'create it there' };
    return;
  }
  if (active.partitions === undefined || standby.partitions === undefined || standby.isMissing) return;
  if (active.partitions === standby.partitions) return;
  yield {
    kind: 'shape',
    what: `the number of partitions is ${standby.partitions} on ${standby.cluster}, and ${active.partitions} on ${active.cluster}, so Pulsar's replicator fails`,
    remedy: `give the topic the same partitions on ${standby.cluster}, and unload it on ${active.cluster}`,
  };
}

/** True if Pulsar's own replicator copies the topic from one side to a cluster. */
function sendsTo(side: Side & Partial<Active>, cluster: string): boolean {
  const isRunning = side.replication?.some((replicators) => cluster in replicators) ?? false;
  return side.partitions !== undefined && (isRunning || listedIn('replication', side).includes(cluster));
}

/** isthmus itself replicates a scalable topic. */
function isCopied(active: Side, to: string): boolean {
  return active.partitions === undefined || sendsTo(active, to);
}

/** How the failure of a connected replicator begins. */
const REFUSED = 'has a backlog, and fails';

/**
 * Brokers disconnect an idle replicator until it has a backlog, so only one with a backlog fails. Since Pulsar 5.0.2, they also
 * report a failed start, and a copy that is refused.
 */
export function replicatorFailure(active: Active, to: string): string | undefined {
  for (const replicators of sendsTo(active, to) ? active.replication : []) {
    if (!(to in replicators)) return 'is missing';
    const { connected, replicationBacklog, replicatorHealth } = valuesOf(replicators[to]);
    const { healthy, message } = valuesOf(replicatorHealth);
    if (connected === true && healthy === false && Number(replicationBacklog) > 0)
      return `${REFUSED} (${String(message).split('. ')[0]})`;
    if (connected === true) continue;
    if (healthy === false) return `cannot connect (${String(message).split('. ')[0]})`;
    if (Number(replicationBacklog) > 0) return 'has a backlog, and is not connected';
  }
  return undefined;
}

function* replicatorGaps(active: Active, standby: Side | Unread): Iterable<Gap> {
  const to = standby.cluster;
  const failure = replicatorFailure(active, to);
  if (failure === undefined) return;
  yield {
    kind: 'replicator',
    what: `Pulsar's replicator from ${active.cluster} to ${to} ${failure}`,
    remedy: failureRemedy(active, standby, failure),
  };
}

function failureRemedy(active: Side, standby: Side | Unread, failure: string): string {
  const to = standby.cluster;
  const unload = `Then unload the topic on ${active.cluster}`;
  const isOfSchema = /schema/i.test(failure);
  const suspected = isOfSchema || failure.startsWith(REFUSED) ? rejectionRemedy(active, standby) : undefined;
  if (suspected !== undefined) return suspected;
  if (isOfSchema)
    return `let ${to} accept the schema: check its schemaCompatibilityStrategy and isAllowAutoUpdateSchema. ${unload}`;
  // The partitions of a standby that was read are equal here.
  const partitions = 'unread' in standby && !failure.startsWith(REFUSED);
  return `${partitions ? `give the topic the same partitions on ${to}, or ` : ''}remove the cause that the log of the broker on ${active.cluster} names. ${unload}`;
}

/** A replicator is a producer too. One that is idle now connects later, so only the standby's policy shows that there is none. */
function* exclusiveGaps(active: Active, standby: Side | Unread): Iterable<Gap> {
  const { cluster } = standby;
  if (!active.hasExclusiveProducer || !sendsTo(active, cluster)) return;
  const isKnown = !('unread' in standby) && isReadable(standby);
  if (!isKnown || sendsTo(standby, active.cluster)) {
    const proof = isKnown ? '' : `. isthmus sees that only if it may read the policies of ${cluster}`;
    yield {
      kind: 'exclusiveProducers',
      what: `an exclusive producer cannot open on ${active.cluster} while ${cluster} replicates the topic back`,
      remedy: `replicate it in one direction: on ${cluster}, give the topic only ${cluster} as its replication cluster${proof}`,
    };
  }
  yield {
    kind: 'refusal',
    what: `an exclusive producer cannot open on ${cluster} while the replicator of ${active.cluster} is connected`,
    remedy: 'end that replication in a failover',
  };
}

/** Names the policies that a new namespace would lack, unless Pulsar brings them there. */
function unreadGap(active: Side, { cluster, unread, isSilent }: Unread): Gap {
  if (isSilent)
    return {
      kind: 'replicator',
      what: `${cluster} does not answer (${unread})`,
      remedy: 'repeat the command when it answers',
    };
  const needed = ['retention', 'compactionThreshold', 'deduplication'].filter((name) => {
    const { applied, global } = levelsOf(policyNamed(name), active);
    const arrives = global !== undefined && getsGlobalPolicies(cluster, active);
    return !arrives && (applied === true || keepsLess(name, policyNamed(name).ofBroker?.({}), applied));
  });
  const needs = needed.length > 0 ? `. It needs the ${needed.join(' and ')} of ${active.cluster}` : '';
  return {
    kind: 'hidden',
    what: `the partitions and policies on ${cluster}, because ${unread}${needs}`,
    remedy: `give the configuration access to ${cluster}, or compare them yourself`,
  };
}

function* attributeGaps(active: Side, standby: Side, subscriptions: readonly string[]): Iterable<Gap> {
  if (standby.namespace === 'missing') return;
  const hidden = [active, standby].flatMap((side) => (isReadable(side) ? [] : side.cluster));
  const refusals = hidden.length > 0 ? [] : clientRefusals(active, standby, subscriptions);
  const isSent = sendsTo(active, standby.cluster);
  const rejection = isSent ? schemaRejection(active, standby) : undefined;
  const ofVersions = rejection ?? (isCopied(active, standby.cluster) ? schemaConflict(active, standby) : undefined);
  if (ofVersions !== undefined) yield ofVersions;
  const ofSchemas = rejection === undefined ? [...schemaRefusals(active, standby)] : [];
  const ofReplicator = isSent ? [...producerRefusals(active, standby), ...ofSchemas] : [];
  for (const what of [...refusals, ...ofSchemas]) {
    const remedy = `change that on ${standby.cluster}, unless it is intended`;
    yield { kind: 'refusal', what, remedy, ...(ofReplicator.includes(what) && { mayRejectCopies: true }) };
  }
  if (hidden.length > 0) {
    const what = `the permissions and policies, which need a layoutToken of a tenant admin on ${hidden.join(' and ')}`;
    yield { kind: 'hidden', what, remedy: 'name that token' };
    return;
  }
  for (const what of policyDifferences(active, standby))
    yield { kind: 'policy', what, remedy: `give the topic or its namespace the same policy on ${standby.cluster}` };
  yield* quotaGaps(active, standby);
  for (const what of clientDoubts(active, standby)) yield { kind: 'doubt', what, remedy: 'compare that yourself' };
}

const QUOTAS = [
  ['backlogQuota', 'limitSize', 'bytes'],
  ['backlogQuota for age', 'limitTime', 's'],
] as const;

/** A mirror has at least the backlog of its original. */
function* quotaGaps(active: Side, standby: Side): Iterable<Gap> {
  for (const [name, field, unit] of QUOTAS) {
    const quotaOn = (side: Side) => valuesOf(appliedOn(active, standby, name)(side));
    const limitOn = (side: Side) => Number(quotaOn(side)[field] ?? 0);
    const textOn = (side: Side) =>
      limitOn(side) > 0 ? `${limitOn(side).toLocaleString('en-US')} ${unit}` : 'no limit';
    const isSmaller = limitOn(standby) > 0 && (limitOn(active) <= 0 || limitOn(standby) < limitOn(active));
    if (!isSmaller || quotaOn(standby).policy === EVICTION) continue;
    yield {
      kind: 'quota',
      what: `the backlog quota on ${standby.cluster} blocks producers at ${textOn(standby)}, and ${active.cluster} has ${textOn(active)}, so a slow consumer on ${active.cluster} can stop the replication`,
      remedy: `give ${standby.cluster} a larger backlog quota than ${active.cluster}`,
    };
  }
}

function* policyDifferences(active: Side, standby: Side): Iterable<string> {
  for (const name of NEEDED) {
    const valueOn = appliedOn(active, standby, name);
    const [wanted, has] = [valueOn(active), valueOn(standby)];
    const text = (value: unknown) => describeValue(value ?? 'not set');
    const values = `the policy ${name} on ${standby.cluster} is ${text(has)}, and on ${active.cluster} ${text(wanted)}`;
    // Brokers compact no scalable topic.
    if (name === 'compactionThreshold' && active.partitions === undefined) continue;
    if (keepsLess(name, has, wanted))
      yield `${values}, so ${standby.cluster} deletes messages that ${active.cluster} keeps`;
    else if (name === 'deduplication' && wanted === true && has !== true)
      yield `${values}, so ${standby.cluster} stores duplicates`;
  }
  const delayOn = appliedOn(active, standby, 'delayedDelivery', 'delayedDeliveryEnabled');
  if (forbids(delayOn(standby), delayOn(active)))
    yield `delayed messages come at once, because only ${active.cluster} has delayed delivery`;
}
