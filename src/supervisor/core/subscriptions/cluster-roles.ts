/**
 * The stored roles of the clusters for one subscription of a scalable topic, and the facts that they give to the rule of syncing
 * (standby-rule.ts). Each cluster stores a copy, and the copies are joined when they are read.
 */
import { integer, list, optional, record, text, versioned } from '../forms/index.js';
import {
  type ClusterFacts,
  isActiveSource,
  isSureMirror,
  isUsed,
  maySwitchUnasked,
  type RoleDecision,
  type RoleFacts,
} from './standby-rule.js';

interface Baseline {
  readonly cluster: string;
  readonly lastAcknowledgement: number;
}

export interface ClusterRoles {
  /** The time of the latest command; 0 without one. It replaces all that was observed before it, so no follower sets it. */
  readonly declaredAtMs: number;
  /** The number of failovers without a command since then. Only stored roles of releases up to 0.6.0 have any. */
  readonly moves: number;
  readonly active: string | undefined;
  readonly mirrors: readonly string[];
  /** The clusters on which isthmus has created the subscription, until they have a role. */
  readonly created?: readonly string[] | undefined;
  /**
   * The clusters that have got the subscription with their topic, until they become a mirror or the active cluster. If a process drops
   * this field, the subscription only stops giving way to a quota.
   */
  readonly copied?: readonly string[] | undefined;
  /** The clusters on which consumers have acknowledged, or that were active earlier. Syncing to such a standby has stopped. */
  readonly used: readonly string[];
  /** Those of them that were mirrors until the active cluster fell silent. Their consumers may be the application. */
  readonly usedInOutage?: readonly string[] | undefined;
  /** The one of them that was active before the present one. */
  readonly replaced?: string | undefined;
  /** The mirrors whose original was seen absent. A later one is new, so only a command lets them follow it. */
  readonly orphans?: readonly string[] | undefined;
  /** For each mirror that remembers its consumers: what it showed when it became one. */
  readonly baselines?: readonly Baseline[] | undefined;
  /** The first setting `active` that a follower has applied. It decides nothing, but shows that the subscription was synced. */
  readonly setting: string | undefined;
}

export const NO_ROLES: ClusterRoles = {
  declaredAtMs: 0,
  moves: 0,
  active: undefined,
  mirrors: [],
  used: [],
  setting: undefined,
};

export const CLUSTER_ROLES = versioned(
  'the roles of a subscription',
  1,
  record<ClusterRoles>({
    declaredAtMs: integer,
    moves: {
      format: (moves) => (moves === 0 ? undefined : moves),
      parse: (json, where) => optional(integer).parse(json, where) ?? 0,
    },
    active: optional(text),
    mirrors: list(text),
    created: optional(list(text)),
    copied: optional(list(text)),
    used: list(text),
    usedInOutage: optional(list(text)),
    replaced: optional(text),
    orphans: optional(list(text)),
    baselines: optional(list(record({ cluster: text, lastAcknowledgement: integer }))),
    setting: optional(text),
  }),
);

const namesOf = (names: readonly (string | undefined)[], without: readonly string[] = []) =>
  [...new Set(names)].flatMap((name) => (name === undefined || without.includes(name) ? [] : name)).sort();

function among(all: readonly string[], names: readonly string[] = []): readonly string[] | undefined {
  const found = all.filter((name) => names.includes(name));
  return found.length > 0 ? found : undefined;
}

/** No used cluster stays a mirror. Of two baselines, the lower one holds, because it excuses fewer acknowledgements. */
function tidied(roles: ClusterRoles): ClusterRoles {
  const used = namesOf(roles.used);
  const mirrors = namesOf(roles.mirrors, used);
  const all = roles.baselines?.toSorted((a, b) => a.lastAcknowledgement - b.lastAcknowledgement) ?? [];
  const baselines = mirrors.flatMap((name) => all.find(({ cluster }) => cluster === name) ?? []);
  const created = namesOf(roles.created ?? [], namesOf([...used, ...mirrors, roles.active]));
  const copied = namesOf(roles.copied ?? [], namesOf([...mirrors, roles.active]));
  return {
    ...roles,
    created: created.length > 0 ? created : undefined,
    copied: copied.length > 0 ? copied : undefined,
    used,
    usedInOutage: among(used, roles.usedInOutage),
    mirrors,
    orphans: among(mirrors, roles.orphans),
    baselines: baselines.length > 0 ? baselines : undefined,
  };
}

export function joinRoles(a: ClusterRoles, b: ClusterRoles): ClusterRoles {
  const created = [...(a.created ?? []), ...(b.created ?? [])];
  const copied = [...(a.copied ?? []), ...(b.copied ?? [])];
  if (a.declaredAtMs !== b.declaredAtMs) {
    const [later, earlier] = a.declaredAtMs > b.declaredAtMs ? [a, b] : [b, a];
    // A failover reads only one copy, which can lack the newest standby. If that was a mirror, it still belongs to no application.
    created.push(...namesOf(earlier.mirrors, earlier.orphans));
    const used = [...later.used, ...namesOf(earlier.used, namesOf([later.active, ...later.mirrors]))];
    // A command changes nothing about who has created a subscription.
    return tidied({ ...later, created, copied, used });
  }
  const isFirst = a.moves === b.moves ? (a.active ?? '') >= (b.active ?? '') : a.moves > b.moves;
  const usedOtherwise = [a, b].flatMap(({ used, usedInOutage }) => namesOf(used, usedInOutage));
  return tidied({
    ...(isFirst ? a : b),
    created,
    copied,
    used: [...a.used, ...b.used],
    usedInOutage: namesOf([...a.used, ...b.used], usedOtherwise),
    mirrors: [...a.mirrors, ...b.mirrors],
    orphans: [...(a.orphans ?? []), ...(b.orphans ?? [])],
    baselines: [...(a.baselines ?? []), ...(b.baselines ?? [])],
  });
}

/** True if a cluster has got the subscription with its topic, and no application was seen there. */
export function isUnusedCopy({ created, copied }: ClusterRoles, cluster: string): boolean {
  return copied?.includes(cluster) === true && created?.includes(cluster) === true;
}

export function withoutCopy(roles: ClusterRoles, cluster: string): ClusterRoles {
  const [created, copied] = [roles.created, roles.copied].map((names = []) => namesOf(names, [cluster]));
  return tidied({ ...roles, created, copied });
}

/** A command has named the active cluster and a mirror. The baseline of a lost cluster is taken when it is back. */
export function declareRoles(
  roles: ClusterRoles,
  { active, mirror, baseline }: { active: string; mirror: string; baseline: number | undefined },
  nowMs: number,
): ClusterRoles {
  const others = roles.baselines?.filter(({ cluster }) => cluster !== mirror) ?? [];
  return tidied({
    ...roles,
    declaredAtMs: Math.max(Math.floor(nowMs), roles.declaredAtMs + 1),
    moves: 0,
    active,
    mirrors: namesOf([...roles.mirrors, mirror], [active]),
    used: namesOf([...roles.used, roles.active === active ? undefined : roles.active], [mirror]),
    usedInOutage: undefined,
    replaced: [roles.active, roles.replaced].find((name) => name !== active && name !== mirror),
    orphans: namesOf(roles.orphans ?? [], [mirror]),
    baselines: baseline === undefined ? others : [...others, { cluster: mirror, lastAcknowledgement: baseline }],
  });
}

/** True if `to` was a mirror of `lost` until its own consumers came, during this outage. Only a person knows who they are. */
export function haveConsumersComeFirst(roles: ClusterRoles, lost: string, to: ConsumerReport): boolean {
  const facts = factsOf(roles, to);
  const wasMirror = facts.role === 'mirror' || roles.usedInOutage?.includes(to.cluster) === true;
  return roles.active === lost && wasMirror && isUsed(facts);
}

interface Failover {
  readonly lost: string;
  readonly isApplication: boolean;
  readonly isIncomplete?: boolean;
}

/**
 * `switch --lost` has named the active cluster. Unless that was its mirror, the lost cluster may have messages that only it would
 * deliver, so it returns stopped. The same holds if the mirror `isIncomplete`: its backlog was smaller than that of the lost cluster.
 * `isApplication` is a person's word about consumers that have come first.
 */
export function declareFailover(
  roles: ClusterRoles,
  { lost, isApplication, isIncomplete }: Failover,
  to: ConsumerReport,
  nowMs: number,
): ClusterRoles {
  const declared = declareRoles(roles, { active: to.cluster, mirror: lost, baseline: undefined }, nowMs);
  if (roles.active === to.cluster) return { ...roles, declaredAtMs: declared.declaredAtMs };
  const stopped = tidied({ ...declared, used: [...declared.used, lost], replaced: lost });
  if (isIncomplete) return stopped;
  if (roles.active === lost && isSureMirror(factsOf(roles, to))) return declared;
  if (isApplication && haveConsumersComeFirst(roles, lost, to)) return declared;
  return stopped;
}

/** The fields of a failover record about the messages that the standby may lack. */
interface Lack {
  readonly lacking?: number;
  readonly lackingUpToMs?: number;
  readonly isRewound?: boolean;
}

export function mayLack(record: Lack | undefined): boolean {
  return (record?.lacking ?? record?.lackingUpToMs) !== undefined;
}

/**
 * For a switch to `to`: the time up to which its messages may never have reached the subscription of the switch's source. `record` is
 * the failover record from `to` on that source.
 */
export function mayLackUpToMs(roles: ClusterRoles, to: string, record: Lack | undefined): number | undefined {
  if (record?.lackingUpToMs !== undefined && !record.isRewound) return record.lackingUpToMs;
  const wasComplete = record !== undefined && !mayLack(record);
  return roleOf(roles, to) === 'kept' && !wasComplete ? roles.declaredAtMs : undefined;
}

/** What a cluster knows about the acknowledgements of a subscription. */
export interface Provenance {
  /** True if nothing but processed messages can count as acknowledged: no clear, skip, expiry or late start. */
  readonly isProcessed: boolean;
  /** True if the subscription is known to have been rewound. */
  readonly isRewound: boolean;
}

/** What a cluster shows of a subscription. The port `SubscriptionRoles` explains the members. */
export interface ConsumerReport extends Provenance {
  readonly cluster: string;
  readonly isConnected: boolean;
  readonly hadConsumers: boolean;
  readonly lastAcknowledgement: number;
  readonly remembersConsumers: boolean;
}

export function roleOf({ mirrors, used, replaced }: ClusterRoles, cluster: string): ClusterFacts['role'] {
  if (mirrors.includes(cluster)) return 'mirror';
  if (!used.includes(cluster)) return undefined;
  return cluster === replaced ? 'kept' : 'used';
}

/** `before` is the `lastAcknowledgement` of the previous report. */
export function factsOf(roles: ClusterRoles, report: ConsumerReport, before?: number): ClusterFacts {
  const { cluster, isConnected, hadConsumers, lastAcknowledgement: last } = report;
  const role = roleOf(roles, cluster);
  const stored = roles.baselines?.find((one) => one.cluster === cluster)?.lastAcknowledgement;
  // A former active cluster remembers the consumers that it had then.
  const baseline = role === 'kept' ? before : stored;
  const isExcused = (role === 'mirror' || role === 'kept') && report.remembersConsumers && last === (baseline ?? last);
  const facts = {
    ...({ cluster, presence: 'present', role } as const),
    ...(roles.created?.includes(cluster) && { isCreated: true }),
    ...(report.remembersConsumers && { remembersConsumers: true }),
  };
  if (last === 0 || isExcused) return { ...facts, consumers: isConnected || hadConsumers ? 'visited' : 'none' };
  return { ...facts, consumers: isConnected || last !== (before ?? last) ? 'acknowledging' : 'acknowledged' };
}

/** What the roles add to the facts of a standby, if the active cluster has the subscription. */
export function originalOf({ orphans }: ClusterRoles, cluster: string): Pick<ClusterFacts, 'hasNewOriginal'> {
  return orphans?.includes(cluster) ? { hasNewOriginal: true } : {};
}

/** True if consumers account for all that only `from` has acknowledged. */
export const isAccountedFor = (from: Provenance, to: Provenance): boolean => from.isProcessed && !to.isRewound;

interface Findings {
  readonly consumerReports: readonly ConsumerReport[];
  readonly clusters: readonly ClusterFacts[];
  readonly setting: string | undefined;
}

/** The roles to store after a decision of the rule. */
export function afterDecision(
  roles: ClusterRoles,
  { active, standbys }: RoleDecision,
  { consumerReports, clusters, setting }: Findings,
): ClusterRoles {
  const mirrors = [...standbys].flatMap(([cluster, { state }]) => (state === 'mirror' ? cluster : []));
  const storedActive = roles.active ?? (mirrors.length > 0 ? active : undefined);
  // The active cluster is noted too, so that a later setting that names another one finds it used.
  const used = consumerReports.filter((one) => factsOf(roles, one).consumers.startsWith('acknowledg'));
  const baselines = consumerReports
    .filter((one) => one.remembersConsumers && !roles.baselines?.some(({ cluster }) => cluster === one.cluster))
    .map(({ cluster, lastAcknowledgement }) => ({ cluster, lastAcknowledgement }));
  const original = clusters.find(({ cluster }) => cluster === roles.active)?.presence ?? 'unknown';
  return tidied({
    ...roles,
    usedInOutage: original === 'unknown' ? [...(roles.usedInOutage ?? []), ...roles.mirrors] : undefined,
    orphans: original === 'absent' ? roles.mirrors : roles.orphans,
    ...(storedActive !== undefined && { active: storedActive, setting: roles.setting ?? setting }),
    mirrors: [...roles.mirrors, ...mirrors],
    used: namesOf([...roles.used, ...used.map(({ cluster }) => cluster)]),
    baselines: [...(roles.baselines ?? []), ...baselines],
  });
}

/**
 * True if a planned switch that acknowledges messages needs no confirmation. The command says that the consumers were on `from`,
 * so a trace of them there is evidence enough, unless the setting `active` names another cluster.
 */
export function maySwitch(
  roles: ClusterRoles,
  from: ConsumerReport,
  to: ConsumerReport,
  { setting, isByPattern }: Partial<Pick<RoleFacts, 'setting' | 'isByPattern'>> = {},
): boolean {
  const isProcessed = from.isProcessed || from.hadConsumers || roles.used.includes(from.cluster);
  const difference = isAccountedFor({ ...from, isProcessed }, to) ? 'processed' : 'unproven';
  const isActive = isActiveSource(from.cluster, { stored: roles.active, setting });
  return maySwitchUnasked(
    isActive,
    { ...factsOf(roles, to), ...originalOf(roles, to.cluster), difference },
    isByPattern,
  );
}

/** False if the roles contradict a record from `lost` that was not in doubt when it was written. */
export function mayFailOver(roles: ClusterRoles, lost: string, to: ConsumerReport): boolean {
  // Without roles, the record is from a cluster that stores none, or from a release before 0.5.0.
  if (roles.active === undefined) return !to.isRewound && !roles.used.includes(to.cluster);
  return maySwitchUnasked(roles.active === lost, { ...factsOf(roles, to), difference: 'unproven' });
}

/** True if the roles show that the cluster which the setting `active` names has had the subscription, or that it is synced. */
export function isKnownTo({ active, used }: ClusterRoles, setting: string): boolean {
  return active !== undefined || used.includes(setting);
}
