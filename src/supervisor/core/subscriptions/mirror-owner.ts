/**
 * Finds out what keeps a mirror current. A name that our configuration lacks does not show that the mirror is abandoned: another
 * installation can sync it, and so can another configuration with the same state namespace, or Pulsar.
 */
import type { Fact, MirrorFacts } from './mirror-loss.js';

/** Stored with a standby. A role of version 0.9.0 or earlier has neither field. */
export interface Claim {
  /** The state namespaces of the installations that sync the standby. */
  readonly owners?: readonly string[] | undefined;
  /** The processes that selected the subscription while other processes of their state namespace did not. */
  readonly selectedBy?: readonly string[] | undefined;
}

/** The selection of one subscription in this installation. */
export interface Installation {
  readonly stateNamespace: string;
  /** True if the configuration of this process selects the subscription. */
  readonly selects: boolean;
  /** For each running process of the state namespace: whether it selects the subscription. Undefined if they cannot be listed. */
  readonly processes: ReadonlyMap<string, Fact> | undefined;
}

/**
 * - `us`: no other owner is known. `pulsar`: it is a replicated subscription of Pulsar.
 * - `otherInstallation`: one with another state namespace has claimed it. `otherProcess`: a running process still selects it.
 * - `maybeOtherProcess`: a process that has stopped, or that does not say, may select it. `unclaimed`: its role names no owner.
 */
export type Keeper = 'us' | 'pulsar' | 'otherInstallation' | 'otherProcess' | 'maybeOtherProcess' | 'unclaimed';

/** The evidence about a standby that has a role. */
export interface StandbySigns {
  /** True if isthmus has created the subscription. */
  readonly isCreated: boolean;
  readonly keeper: Keeper;
  readonly isUnused: Fact;
}

export interface PulsarSigns {
  /** True if the active cluster has the subscription, as a replicated subscription of Pulsar. */
  readonly isReplicated: boolean;
  /** True if the standby replicates the topic to the active cluster. */
  readonly sendsBack: boolean;
}

/** Pulsar's acknowledgements come from the active cluster, so a flag on the standby shows nothing. They need the standby's answers. */
export function isKeptByPulsar({ isReplicated, sendsBack }: PulsarSigns): boolean {
  return isReplicated && sendsBack;
}

export function keeperOf(claim: Claim, installation: Installation, isOfPulsar: boolean): Keeper {
  const { owners = [], selectedBy = [] } = claim;
  const { stateNamespace, selects, processes } = installation;
  if (isOfPulsar) return 'pulsar';
  // An earlier state namespace of this installation stays among the owners, and must not disarm the guard of a synced mirror.
  if (selects && owners.includes(stateNamespace)) return 'us';
  if (owners.some((owner) => owner !== stateNamespace)) return 'otherInstallation';
  const answers = [...(processes?.values() ?? [])];
  if (!selects && answers.includes('yes')) return 'otherProcess';
  if (owners.length === 0) return 'unclaimed';
  if (processes === undefined || answers.includes('unknown')) return 'maybeOtherProcess';
  return selectedBy.every((name) => processes.get(name) === 'no') ? 'us' : 'maybeOtherProcess';
}

const IS_OURS: Readonly<Record<Keeper, Fact>> = {
  us: 'yes',
  pulsar: 'no',
  otherInstallation: 'no',
  otherProcess: 'no',
  maybeOtherProcess: 'unknown',
  unclaimed: 'unknown',
};

export function mirrorFactsOf({ isCreated, keeper, isUnused }: StandbySigns): MirrorFacts {
  return { isOurs: isCreated ? IS_OURS[keeper] : 'no', isUnused };
}

/** Says which facts about a mirror are unknown. */
export function doubtsAbout({ keeper, isUnused }: StandbySigns): string {
  const doubts: string[] = [];
  if (keeper === 'unclaimed') doubts.push('another installation may sync it, because it has no owner');
  if (keeper === 'maybeOtherProcess') doubts.push('another configuration with the same state namespace may sync it');
  if (isUnused === 'unknown') doubts.push('an application may have used it');
  return doubts.join(', and ');
}

/** True if some running processes select the subscription, and others do not. */
export function isDisputed({ processes }: Installation): boolean {
  const answers = [...(processes?.values() ?? [])];
  return answers.includes('yes') && answers.includes('no');
}

/** The claim to store. `hasLastingDispute` is false during a rollout of a new configuration, when processes disagree briefly. */
export function nextClaim(stored: Claim, installation: Installation, hasLastingDispute: boolean): Claim {
  return {
    owners: nextOwners(stored.owners ?? [], installation),
    selectedBy: hasLastingDispute ? selecting(installation) : stillSelectedBy(stored, installation),
  };
}

/**
 * Nothing shows whether another owner still exists. So an installation that stops syncing a shared mirror clears its owners, and each
 * installation that still syncs the mirror claims it again. A sole owner stays.
 */
function nextOwners(owners: readonly string[], { stateNamespace, selects }: Installation): Claim['owners'] {
  const others = owners.filter((owner) => owner !== stateNamespace);
  if (selects) return [...others, stateNamespace].sort();
  const isShared = others.length > 0 && owners.includes(stateNamespace);
  return isShared || owners.length === 0 ? undefined : owners;
}

function selecting({ processes = new Map() }: Installation): readonly string[] {
  return [...processes].flatMap(([name, selects]) => (selects === 'yes' ? name : [])).sort();
}

/** A dispute is over when all running processes select the subscription, or when those that did have got another configuration. */
function stillSelectedBy({ selectedBy = [] }: Claim, { selects, processes }: Installation): Claim['selectedBy'] {
  const isAgreed = selects && processes !== undefined && [...processes.values()].every((one) => one === 'yes');
  const left = isAgreed ? [] : selectedBy.filter((name) => processes?.get(name) !== 'no');
  return left.length > 0 ? left : undefined;
}
