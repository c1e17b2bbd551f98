/**
 * The rule of syncing, for every kind of topic. Acknowledgements flow one way: from the active cluster to its mirrors. If a consumer
 * acknowledges on a mirror, syncing stops. Only a switch turns the direction.
 *
 * An acknowledgement cannot be undone. To isthmus, a drill looks like a failover, and an empty token file like an outage. So the
 * rule never concludes that an application has left its cluster. Nor does it conclude that a subscription without a trace of
 * consumers is unused: a mirror is a subscription that isthmus has created, or that a command has named.
 */

/** Only a `mirror` gets acknowledgements. `waiting` can end by itself, and `stopped` ends only with a command. */
export type StandbyState = 'mirror' | 'waiting' | 'stopped';

/** `used`: consumers have acknowledged there. `kept`: it was the active cluster, and may have messages that only it would deliver. */
export type Stop = 'used' | 'kept';

/** One subscription on one cluster. */
export interface ClusterFacts {
  readonly cluster: string;
  /** `unknown`: the subscription cannot be read, for whatever reason. */
  readonly presence: 'present' | 'absent' | 'unknown';
  /** What is stored about it. */
  readonly role?: 'mirror' | Stop | undefined;
  /**
   * The strongest sign of consumers; on a mirror, since it became one. `visited`: they are connected, or have got messages.
   * `acknowledged`: they may have acknowledged, and have left.
   */
  readonly consumers: 'none' | 'visited' | 'acknowledged' | 'acknowledging';
  /** True if the cursor of a mirror may have moved unobserved, and the counters that would show a consumer have begun anew. */
  readonly isUnobserved?: boolean | undefined;
  /** True for a mirror that was created while no setting and no consumer confirmed the active cluster. */
  readonly isGuess?: boolean | undefined;
  /** True for a mirror whose original was absent, and is there again. The new one's position proves nothing about the old backlog. */
  readonly hasNewOriginal?: boolean | undefined;
  /** True for a replicated subscription of Pulsar, on a cluster that replicates to the others. */
  readonly isReplicated?: boolean | undefined;
  /** True if isthmus has created the subscription, and it has no role yet. */
  readonly isCreated?: boolean | undefined;
  /** True if the cluster stores that consumers have acknowledged. A Pulsar broker forgets that when it unloads the topic. */
  readonly remembersConsumers?: boolean | undefined;
  /** For a cluster that lacks the subscription: false if a new one would begin at the first entry. */
  readonly hasHistory?: boolean | undefined;
  /**
   * How it differs from the active cluster; undefined if they were not compared. `processed`: consumers account for all that only
   * the active cluster has acknowledged, so a switch would not ask.
   */
  readonly difference?: 'none' | 'processed' | 'unproven' | undefined;
}

export interface RoleFacts {
  /** The active cluster of the stored roles. It is not among `clusters` if it has left the topic. */
  readonly stored: string | undefined;
  /** The setting `active`. */
  readonly setting: string | undefined;
  /** True if only a pattern selects the subscription. */
  readonly isByPattern: boolean;
  readonly clusters: readonly ClusterFacts[];
}

/**
 * - `unanswered`: one of the two clusters cannot be read. `orphaned`: the active cluster lacks the subscription.
 * - `retired`: the stored active cluster has left the topic. `preexisting`: isthmus has not created the standby's subscription.
 * - `visited`: the standby shows a trace of consumers. `contested`: another standby does, and no role is stored yet.
 * - `idle`, `unobserved`: no consumer acknowledges on the active cluster. `unconfirmed`: none ever has, and no setting names it.
 * - `uncompared`, `unproven`: see `difference`. `returned`: the mirror would lose messages by following a new original.
 */
export type Wait =
  | 'unanswered'
  | 'orphaned'
  | 'returned'
  | 'retired'
  | 'preexisting'
  | 'visited'
  | 'contested'
  | 'idle'
  | 'unobserved'
  | 'unconfirmed'
  | 'uncompared'
  | 'unproven';

/** A mirror with `isGuess` keeps the messages for a failover, but gets no acknowledgement. */
export type StandbyVerdict =
  | { readonly state: 'mirror'; readonly isGuess?: true }
  | { readonly state: 'waiting'; readonly reason: Wait }
  | { readonly state: 'stopped'; readonly reason: Stop };

export interface RoleDecision {
  /** Undefined if nothing shows it. Without a stored one, store it only together with the first mirror. */
  readonly active: string | undefined;
  /** By cluster, for all but the active one. Store each `mirror` and each `stopped`. */
  readonly standbys: ReadonlyMap<string, StandbyVerdict>;
}

const MIRROR = { state: 'mirror' } as const;
const GUESS = { state: 'mirror', isGuess: true } as const;
const waiting = (reason: Wait) => ({ state: 'waiting', reason }) as const;
const stopped = (reason: Stop) => ({ state: 'stopped', reason }) as const;

/** True if consumers have acknowledged there, or may have. */
export const isUsed = ({ role, consumers }: ClusterFacts) =>
  role === 'used' || consumers === 'acknowledged' || consumers === 'acknowledging';
const hasTrace = (one: ClusterFacts) => isUsed(one) || one.consumers === 'visited';

export function decideRoles(facts: RoleFacts): RoleDecision {
  const { stored, setting, clusters } = facts;
  const isRetired = stored !== undefined && clusters.every(({ cluster }) => cluster !== stored);
  const name = (isRetired ? undefined : stored) ?? setting ?? onlyCandidate(clusters);
  const active = clusters.find(({ cluster }) => cluster === name);
  const standbys = clusters.filter((one) => one !== active);
  const context = { active, standbys, isRetired, ...facts };
  return { active: name, standbys: new Map(standbys.map((one) => [one.cluster, verdictOf(one, context)])) };
}

/** True if `to` is among the clusters that are `lacking` the subscription, and a new one there would be a mirror of `from`. */
export function needsCreation(
  facts: RoleFacts,
  lacking: readonly string[],
  { from, to }: Readonly<Record<'from' | 'to', string>>,
): boolean {
  if (!lacking.includes(to)) return false;
  const clusters = facts.clusters.map(
    (one): ClusterFacts => (lacking.includes(one.cluster) ? { ...one, presence: 'absent', hasHistory: false } : one),
  );
  const { active, standbys } = decideRoles({ ...facts, clusters });
  return active === from && standbys.get(to)?.state === 'mirror';
}

/** The only cluster on which consumers have acknowledged, or else the only one with the subscription. */
function onlyCandidate(clusters: readonly ClusterFacts[]): string | undefined {
  const used = clusters.filter(isUsed);
  const originals = clusters.filter(({ presence, isCreated }) => presence !== 'absent' && !isCreated);
  const [only, other] = used.length > 0 ? used : originals;
  return other === undefined && only?.presence === 'present' ? only.cluster : undefined;
}

interface Context extends RoleFacts {
  readonly active: ClusterFacts | undefined;
  readonly standbys: readonly ClusterFacts[];
  readonly isRetired: boolean;
}

const isConsumed = ({ active }: Context) => active?.consumers === 'acknowledging';
const isConfirmed = ({ active, setting }: Context) =>
  active !== undefined && (active.cluster === setting || isUsed(active));

function verdictOf(one: ClusterFacts, context: Context): StandbyVerdict {
  if (isUsed(one)) return stopped('used');
  if (one.role === 'kept') return stopped('kept');
  if (context.isRetired) return waiting('retired');
  if (one.role === undefined) return withoutRole(one, context);
  if (context.active?.presence === 'absent') return waiting('orphaned');
  if (one.hasNewOriginal && one.difference !== 'none') return waiting(one.difference ? 'returned' : 'uncompared');
  return one.isGuess ? ofGuessedMirror(one, context) : ofMirror(one, context);
}

/** An unobserved mirror may have become the application's cluster, unless that runs elsewhere, or nothing is at stake. */
function ofMirror(one: ClusterFacts, context: Context): StandbyVerdict {
  const isInDoubt = one.presence === 'present' && one.isUnobserved;
  return !isInDoubt || isConsumed(context) || one.difference === 'none' ? MIRROR : waiting('unobserved');
}

function ofGuessedMirror(one: ClusterFacts, context: Context): StandbyVerdict {
  if (one.presence === 'present' && isConfirmed(context)) return ofMirror(one, context);
  return (one.difference ?? 'none') === 'none' ? GUESS : waiting('unconfirmed');
}

function withoutRole(one: ClusterFacts, context: Context): StandbyVerdict {
  const { active, standbys, stored } = context;
  if (one.presence === 'unknown' || active?.presence === 'unknown') return waiting('unanswered');
  if (active === undefined) return waiting('idle');
  if (active.presence === 'absent') return waiting('orphaned');
  if (mayBeOfApplication(one, active, context)) return waiting('preexisting');
  if (hasTrace(one)) return waiting('visited');
  if (stored === undefined && standbys.some(hasTrace)) return waiting('contested');
  if (one.presence === 'absent') return toCreate(one, active, context);
  if (!one.isCreated) return toTakeOver(one, context);
  const verdict = toCreate(one, active, context);
  return verdict === GUESS ? waiting('unconfirmed') : verdict;
}

/** An unload resets the counters of a subscription, so one without a trace can belong to a job that is between its runs. */
function mayBeOfApplication(one: ClusterFacts, active: ClusterFacts, { isByPattern }: Context): boolean {
  if (!isPreexisting(one)) return false;
  // Pulsar creates a replicated subscription on the standby itself, and acknowledges there anyway.
  if (one.isReplicated && active.isReplicated) return false;
  return isByPattern || !one.remembersConsumers;
}

const isPreexisting = ({ presence, isCreated }: ClusterFacts) => presence === 'present' && !isCreated;

function toCreate(one: ClusterFacts, active: ClusterFacts, context: Context): StandbyVerdict {
  if (context.stored !== undefined) return MIRROR;
  // The first mirror stores the active cluster. A wrong setting must not do that while the application has another cluster.
  if (!isConsumed(context) && context.standbys.some(isPreexisting)) return waiting('idle');
  if (isConfirmed(context)) return MIRROR;
  return hasTrace(active) || one.hasHistory === false ? GUESS : waiting('unconfirmed');
}

function toTakeOver({ difference }: ClusterFacts, context: Context): StandbyVerdict {
  if (!isConsumed(context)) return waiting('idle');
  if ((context.stored ?? context.setting) !== undefined) return MIRROR;
  if (difference === undefined) return waiting('uncompared');
  return difference === 'unproven' ? waiting('unproven') : MIRROR;
}

/** True if the facts of this cluster alone show that it has got only the acknowledgements of a confirmed active cluster. */
export function isSureMirror(one: ClusterFacts): boolean {
  return one.role === 'mirror' && !isUsed(one) && !one.isUnobserved && !one.isGuess && !one.hasNewOriginal;
}

/**
 * Whether the source of a switch is the active cluster; undefined if nothing shows it. Without a stored role, the setting can only
 * speak against that: consumers on a cluster that it does not name may have been a drill.
 */
export function isActiveSource(
  from: string,
  { stored, setting }: Pick<RoleFacts, 'stored' | 'setting'>,
): boolean | undefined {
  if (stored !== undefined) return stored === from;
  return setting === undefined || setting === from ? undefined : false;
}

/**
 * True if a switch may acknowledge on `to` without a question. `isActive` says whether its source is the active cluster, and is
 * undefined if nothing shows it. `to.difference` compares the two.
 */
export function maySwitchUnasked(isActive: boolean | undefined, to: ClusterFacts, isByPattern = false): boolean {
  if (to.difference === 'none') return true;
  if (isActive === false || isUsed(to) || to.role === 'kept' || to.hasNewOriginal) return false;
  if (isActive && (to.presence === 'absent' || isSureMirror(to))) return true;
  if (isByPattern && isPreexisting(to) && to.role === undefined) return false;
  return to.difference === 'processed' && (isActive === true || !hasTrace(to));
}
