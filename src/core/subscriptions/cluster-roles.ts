/**
 * The roles of the clusters for one subscription of a scalable topic. Each cluster stores a copy, and the copies are joined when
 * they are read. Only an operator makes a mirror. Only an operator or an acknowledgement changes a role; a connection does not.
 */
import { integer, list, optional, record, text, versioned } from '../forms/index.js';
import { grantOf } from './authority.js';

export interface ClusterRoles {
  /** The time of the operator's latest declaration; 0 without one. It replaces all that was observed before it. */
  readonly declaredAtMs: number;
  /** How often consumers have changed the active cluster since then. */
  readonly moves: number;
  readonly active: string | undefined;
  readonly mirrors: readonly string[];
  /** The clusters that are no mirrors, and on which consumers have acknowledged, or run according to the setting. */
  readonly used: readonly string[];
  /** The value of the setting `active` that was applied last. A restart must not apply it again after a switch. */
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
    moves: integer,
    active: optional(text),
    mirrors: list(text),
    used: list(text),
    setting: optional(text),
  }),
);

const namesOf = (names: readonly string[], without: readonly string[] = []) =>
  [...new Set(names)].filter((name) => !without.includes(name)).sort();

export function joinRoles(a: ClusterRoles, b: ClusterRoles): ClusterRoles {
  if (a.declaredAtMs !== b.declaredAtMs) return a.declaredAtMs > b.declaredAtMs ? a : b;
  const isFirst = a.moves === b.moves ? (a.active ?? '') >= (b.active ?? '') : a.moves > b.moves;
  const used = namesOf([...a.used, ...b.used]);
  return { ...(isFirst ? a : b), used, mirrors: namesOf([...a.mirrors, ...b.mirrors], used) };
}

/** An operator has named the active cluster and some standbys. */
export function declareRoles(roles: ClusterRoles, active: string, standbys: readonly string[], nowMs: number) {
  const mirrors = namesOf([...roles.mirrors, ...standbys], [active]);
  const declaredAtMs = Math.max(Math.floor(nowMs), roles.declaredAtMs + 1);
  return { ...roles, declaredAtMs, moves: 0, active, mirrors, used: namesOf(roles.used, mirrors) };
}

/** Applies the setting `active`, unless it had this value the last time. */
export function withSetting(roles: ClusterRoles, setting: string, clusters: readonly string[], nowMs: number) {
  if (setting === roles.setting) return roles;
  const { active = setting } = roles;
  // The first value may be older than the switch, because it is applied only while two clusters answer.
  if (roles.setting === undefined && roles.declaredAtMs > 0 && active !== setting)
    return { ...declareRoles(roles, active, namesOf(clusters, roles.used), nowMs), setting };
  return { ...declareRoles(roles, setting, clusters, nowMs), used: [setting], setting };
}

/** Consumers have acknowledged on a cluster. It becomes the active one, unless that one is among the `busy` clusters. */
export function afterAcknowledgement(roles: ClusterRoles, cluster: string, busy: readonly string[]): ClusterRoles {
  const stays = roles.active === cluster || busy.some((name) => name === roles.active);
  return {
    ...roles,
    ...(!stays && { active: cluster, moves: roles.moves + 1 }),
    mirrors: namesOf(roles.mirrors, [cluster]),
    used: namesOf([...roles.used, cluster]),
  };
}

/** What a cluster knows about the acknowledgements of a subscription. */
export interface Provenance {
  /** True if nothing but processed messages can count as acknowledged: no clear, skip, expiry or late start. */
  readonly isProcessed: boolean;
  /** True if the subscription is known to have been rewound. */
  readonly isRewound: boolean;
}

export interface RolesOfTransfer {
  readonly roles: ClusterRoles;
  readonly from: Provenance & { readonly cluster: string };
  readonly to: Provenance & { readonly cluster: string };
}

/** True if `to` may get all acknowledgements of `from` without a command. It gets all or none, because no fact tells them apart. */
export function mayFollow({ roles, from, to }: RolesOfTransfer): boolean {
  const isMirror = roles.mirrors.includes(to.cluster);
  const grant = grantOf({ isMirror, isFromActive: roles.active === from.cluster, isConfirmed: false });
  return grant === 'everything' || (from.isProcessed && !to.isRewound);
}

/**
 * True if a switch needs no confirmation. The command says that the consumers were on `from`, so it is enough that the facts agree.
 * `hadConsumers` is the only such fact for a subscription without roles.
 */
export function maySwitch(transfer: RolesOfTransfer, hadConsumers: boolean): boolean {
  const { roles, from, to } = transfer;
  const isFromActive = roles.active === undefined ? hadConsumers : roles.active === from.cluster;
  return mayFollow(transfer) || (isFromActive && !roles.used.includes(to.cluster) && !to.isRewound);
}

/** False if `to` has become the declared active cluster, or was rewound, so that an earlier record from `lost` may be outdated. */
export function mayFailOver(roles: ClusterRoles, lost: string, to: RolesOfTransfer['to']): boolean {
  const isReversed = roles.active === to.cluster && roles.mirrors.includes(lost);
  return roles.mirrors.includes(to.cluster) || !(isReversed || to.isRewound);
}
