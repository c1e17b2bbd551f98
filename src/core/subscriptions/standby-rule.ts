/**
 * The rule of syncing, for every kind of topic. Acknowledgements flow one way: from the active cluster to its mirrors. If a consumer
 * acknowledges on a mirror, syncing stops. Only a switch, or the loss of the active cluster, turns the direction.
 *
 * A deployment, a drill and a failover look alike to a broker, and an acknowledgement cannot be undone. So the rule never concludes
 * from consumers that an application has left a cluster which still answers.
 */

/** Only a `mirror` gets acknowledgements. `waiting` can end by itself, and `stopped` ends only with a command. */
export type StandbyState = 'mirror' | 'waiting' | 'stopped';

/** `used`: consumers have acknowledged there. `kept`: it was the active cluster, and may have messages that only it would deliver. */
export type Stop = 'used' | 'kept';

/** One subscription on one cluster. */
export interface ClusterFacts {
  readonly cluster: string;
  /** `lost`: the whole cluster does not answer. `unknown`: this subscription cannot be read for another reason. */
  readonly presence: 'present' | 'absent' | 'unknown' | 'lost';
  /** What is stored about it. `replaced`: it was the active cluster when it was lost, and has got no role since. */
  readonly role?: 'mirror' | 'replaced' | Stop | undefined;
  /**
   * The strongest sign of consumers; on a mirror, since it became one. `seen`: they are connected, or have got messages.
   * `acknowledged`: they may have acknowledged, and have left.
   */
  readonly consumers: 'none' | 'seen' | 'acknowledged' | 'acknowledging';
  /** True if the cursor of a mirror may have moved unobserved, and the counters that would show a consumer have begun anew. */
  readonly isOutOfSight?: boolean | undefined;
  /** True for a mirror that was created while no setting and no consumer confirmed the active cluster. */
  readonly isGuess?: boolean | undefined;
  /** For a cluster that lacks the subscription: false if a new one would begin at the first entry. */
  readonly hasHistory?: boolean | undefined;
  /** True if a replaced cluster is known to have loaded the topic since it was lost. */
  readonly isReloaded?: boolean | undefined;
  /**
   * How it differs from the active cluster; undefined if they were not compared. `processed`: consumers account for all that only
   * the active cluster has acknowledged, so a switch would not ask.
   */
  readonly difference?: 'none' | 'processed' | 'unproven' | undefined;
}

export interface RoleFacts {
  /** The active cluster of the stored roles. */
  readonly stored: string | undefined;
  /** The setting `active`. */
  readonly setting: string | undefined;
  readonly clusters: readonly ClusterFacts[];
}

/**
 * - `unanswered`: one of the two clusters cannot be read. `orphaned`: the active cluster lacks the subscription.
 * - `visited`: the standby shows a trace of consumers. `contested`: another standby does, and no role is stored yet.
 * - `idle`, `outOfSight`: no consumer acknowledges on the active cluster. `unconfirmed`: none ever has, and no setting names it.
 * - `uncompared`, `unproven`: see `difference`.
 */
export type Wait =
  | 'unanswered'
  | 'orphaned'
  | 'visited'
  | 'contested'
  | 'idle'
  | 'outOfSight'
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
  /** Set for a failover: the cluster that was active. */
  readonly replaced?: string;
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
const hasTrace = (one: ClusterFacts) => isUsed(one) || one.consumers === 'seen';

export function decideRoles(facts: RoleFacts): RoleDecision {
  const { stored, setting, clusters } = facts;
  const isLost = clusters.some(({ cluster, presence }) => cluster === stored && presence === 'lost');
  const successor = clusters.find(
    ({ role, consumers }) => isLost && role === 'mirror' && consumers === 'acknowledging',
  );
  const active = successor?.cluster ?? stored ?? setting ?? onlyCandidate(clusters);
  const source = clusters.find(({ cluster }) => cluster === active);
  const standbys = clusters.filter((one) => one !== source);
  const verdicts = standbys.map((one) => [one.cluster, verdictOf(one, source, standbys, facts)] as const);
  return { active, ...(successor && stored !== undefined && { replaced: stored }), standbys: new Map(verdicts) };
}

/** The only cluster on which consumers have acknowledged, or else the only one with the subscription. */
function onlyCandidate(clusters: readonly ClusterFacts[]): string | undefined {
  const used = clusters.filter(isUsed);
  const [only, other] = used.length > 0 ? used : clusters.filter(({ presence }) => presence !== 'absent');
  return other === undefined && only?.presence === 'present' ? only.cluster : undefined;
}

function verdictOf(
  one: ClusterFacts,
  active: ClusterFacts | undefined,
  standbys: readonly ClusterFacts[],
  { stored, setting }: RoleFacts,
): StandbyVerdict {
  if (one.presence === 'unknown' || one.presence === 'lost') return unreadVerdict(one);
  if (isUsed(one)) return stopped('used');
  if (one.role === 'kept') return stopped('kept');
  const isConsumed = active?.consumers === 'acknowledging';
  const isConfirmed = active !== undefined && (active.cluster === setting || isUsed(active));
  if (one.role === 'mirror' && one.isGuess && !isConfirmed)
    return (one.difference ?? 'none') === 'none' ? GUESS : waiting('unconfirmed');
  if (one.role === 'mirror')
    return !one.isOutOfSight || isConsumed || one.difference === 'none' ? MIRROR : waiting('outOfSight');
  const isReplaced = one.role === 'replaced' && one.presence === 'present';
  if (isReplaced && !one.isReloaded) return stopped('kept');
  if (active === undefined) return waiting('idle');
  if (active.presence !== 'present') return waiting(active.presence === 'absent' ? 'orphaned' : 'unanswered');
  if (hasTrace(one)) return waiting('visited');
  if (stored === undefined && standbys.some(hasTrace)) return waiting('contested');
  if (one.presence === 'absent') {
    if (stored !== undefined) return MIRROR;
    // The first mirror stores the active cluster. A wrong setting must not do that while the application has another cluster.
    if (!isConsumed && standbys.some(({ presence }) => presence === 'present')) return waiting('idle');
    if (isConfirmed) return MIRROR;
    return hasTrace(active) || one.hasHistory === false ? GUESS : waiting('unconfirmed');
  }
  if (!isReplaced && !isConsumed) return waiting('idle');
  if (!isReplaced && (stored ?? setting) !== undefined) return MIRROR;
  if (one.difference === undefined) return waiting('uncompared');
  if (one.difference !== 'unproven') return MIRROR;
  return isReplaced ? stopped('kept') : waiting('unproven');
}

function unreadVerdict({ role, isGuess }: ClusterFacts): StandbyVerdict {
  if (role === 'used' || role === 'kept') return stopped(role);
  if (role !== 'mirror') return waiting('unanswered');
  return isGuess ? GUESS : MIRROR;
}

/**
 * True if a switch may acknowledge on `to` without a question. `isActive` says whether its source is the active cluster, and is
 * undefined without a stored role. `to.difference` compares the two.
 */
export function maySwitchUnasked(isActive: boolean | undefined, to: ClusterFacts): boolean {
  if (to.difference === 'none') return true;
  if (isActive === false || isUsed(to) || to.role === 'kept') return false;
  if (isActive && (to.presence === 'absent' || (to.role === 'mirror' && !to.isOutOfSight && !to.isGuess))) return true;
  return to.difference === 'processed' && (isActive === true || !hasTrace(to));
}
