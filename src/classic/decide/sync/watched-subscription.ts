/** All that a process knows about one subscription on one cluster: the facts for the rule, and the roles that its partitions store. */
import type { ClusterFacts, Stop } from '../../../core/subscriptions/index.js';
import { CursorHistory, type CursorReading } from './cursor-history.js';
import { type Activation, isReloaded, latestOf, type MirrorSight, mirrorSight, type Role } from './roles.js';
import type { ClassicSide, Marks } from './twins.js';
import { hasAcknowledgedBetween, type Usage } from './usage.js';

/** What is stored with a subscription in one partition. */
export interface Stored {
  readonly role: Role | undefined;
  readonly marks: Marks;
  /** The properties of the application, if it has any. */
  readonly properties: object | undefined;
}

/** By partition, for those that have the subscription. */
export type ClassicSubscription = ReadonlyMap<number, Stored & { readonly usage: Usage }>;

/** `replaces`: the cluster becomes the active one in place of a lost one. */
export type RoleKind = 'active' | 'mirror' | 'guess' | Stop | { readonly replaces: WatchedSubscription };

/** A consumer that has acknowledged and left counts as running for this long. */
const RECENT_MS = 10_000;

export function hasConsumers(subscription: ClassicSubscription | undefined): boolean {
  return [...(subscription?.values() ?? [])].some(({ usage }) => usage.hasConsumers);
}

/** Each round asks for these many times, and they change only with the statistics. */
function summaryOf(shown: ClassicSubscription) {
  const usages = Array.from(shown.values(), ({ usage }) => usage);
  const roles = Array.from(shown.values(), ({ role }) => role);
  const latest = latestOf(roles);
  return {
    shown,
    hasConsumers: hasConsumers(shown),
    hasDelivered: usages.some(({ delivered }) => delivered > 0),
    hasAdvanced: usages.some(({ delivered, advancedAtMs }) => delivered > 0 && advancedAtMs > 0),
    isAcknowledging: usages.some(({ acknowledgedAtMs }) => acknowledgedAtMs > 0),
    role: roles.find((role) => role?.term === latest?.term && role?.stop !== undefined) ?? latest,
  };
}

export class WatchedSubscription {
  readonly histories = new Map<number, CursorHistory>();
  /** The strongest sign of consumers on this standby in a term. Its broker can lose the counters, or the subscription. */
  private trace: { readonly term: number; readonly consumers: 'seen' | 'acknowledged' } | undefined;
  private leftAtMs = Number.NEGATIVE_INFINITY;
  private summary = summaryOf(new Map());

  constructor(readonly cluster: string) {}

  /** The latest statistics. */
  get shown(): ClassicSubscription {
    return this.summary.shown;
  }

  set shown(shown: ClassicSubscription) {
    this.summary = summaryOf(shown);
    if ((this.role?.term ?? 0) > (this.trace?.term ?? 0)) this.trace = undefined;
  }

  get exists(): boolean {
    return this.shown.size > 0;
  }

  get hasConsumers(): boolean {
    return this.summary.hasConsumers;
  }

  /** True if a connected consumer has acknowledged. */
  get isAcknowledging(): boolean {
    return this.summary.isAcknowledging;
  }

  /** A new partition has the role of the others. If one partition has stored a stop, that holds for all. */
  get role(): Role | undefined {
    return this.summary.role;
  }

  /** Undefined unless the stored role is that of a mirror. */
  get sight(): MirrorSight | undefined {
    if (this.role?.mirror === undefined) return undefined;
    let worst: MirrorSight = 'sure';
    for (const [partition, { role, usage }] of this.shown) {
      const { isDisturbed = true, last } = this.histories.get(partition) ?? {};
      const now = { departed: usage.departed, isDisturbed, newestLedger: last?.newestLedger };
      const sight = mirrorSight(role?.mirror, now);
      if (sight === 'used') return sight;
      if (sight === 'unsure') worst = sight;
    }
    return worst;
  }

  show(shown: ClassicSubscription | undefined, atMs: number): void {
    for (const [partition, { usage }] of shown ?? []) {
      const before = this.shown.get(partition)?.usage;
      if (before !== undefined && hasAcknowledgedBetween(before, usage)) this.leftAtMs = atMs;
    }
    this.shown = shown ?? new Map();
    if (this.role?.mirror !== undefined && this.isAcknowledging) this.remember('acknowledged');
  }

  /** Remembers the consumers of this standby, until a command gives it a new role. A look at a mirror leaves no trace. */
  remember(consumers: ClusterFacts['consumers']): void {
    const term = this.role?.term ?? 0;
    if (consumers === 'acknowledged' || consumers === 'acknowledging') this.trace = { term, consumers: 'acknowledged' };
    else if (consumers === 'seen' && this.role?.mirror === undefined) this.trace ??= { term, consumers };
  }

  /** The consumers of the active cluster are those of the application. */
  forgetConsumers(): void {
    this.trace = undefined;
  }

  /** `now` is undefined if the partition lacks the subscription. */
  hasMoved(partition: number, now: ClassicSide | undefined): boolean {
    const history = this.histories.get(partition);
    return history === undefined ? now !== undefined : now === undefined || history.hasMoved(now);
  }

  add(partition: number, cursor: CursorReading | undefined): void {
    const history = this.histories.get(partition);
    if (cursor === undefined) this.histories.delete(partition);
    else if (history === undefined) this.histories.set(partition, new CursorHistory(cursor));
    else history.add(cursor);
  }

  /** Notes that no consumer has acknowledged up to the last readings. */
  confirmMirror(): void {
    for (const history of this.histories.values()) history.isDisturbed = false;
  }

  /** True if `active` has taken over from this cluster in a failover, and this one has got no role since. */
  isReplacedBy({ role }: WatchedSubscription): boolean {
    return role?.replaced?.cluster === this.cluster && (this.role?.term ?? 0) < role.term;
  }

  /** Only with `nowMs`, a consumer that has just left counts as running. With `hasOtherWriter`, a mirror's cursor shows no consumer. */
  facts(active?: WatchedSubscription, nowMs = Number.POSITIVE_INFINITY, hasOtherWriter = false): ClusterFacts {
    const isReplaced = active !== undefined && this.isReplacedBy(active);
    const sight = isReplaced ? undefined : this.sight;
    const hasReloaded = ([partition, { last }]: readonly [number, CursorHistory]) => {
      const replaced = active?.shown.get(partition)?.role?.replaced;
      return replaced !== undefined && isReloaded(replaced, last);
    };
    return {
      cluster: this.cluster,
      presence: this.exists ? 'present' : 'absent',
      role: isReplaced ? 'replaced' : (this.role?.stop ?? (sight && 'mirror')),
      consumers: this.consumersAt(nowMs, hasOtherWriter && sight ? 'sure' : sight),
      isGuess: this.role?.isGuess,
      isOutOfSight: sight === 'unsure',
      isReloaded: isReplaced && [...this.histories].some(hasReloaded),
    };
  }

  private consumersAt(nowMs: number, sight: MirrorSight | undefined): ClusterFacts['consumers'] {
    const { hasConsumers, hasDelivered, hasAdvanced, isAcknowledging } = this.summary;
    const isMirror = sight !== undefined;
    if (isAcknowledging || (!isMirror && nowMs - this.leftAtMs < RECENT_MS)) return 'acknowledging';
    if (this.trace?.consumers === 'acknowledged' || (isMirror ? sight === 'used' : hasAdvanced)) return 'acknowledged';
    return hasConsumers || this.trace !== undefined || (!isMirror && hasDelivered) ? 'seen' : 'none';
  }

  /** The roles of the partitions, without those that are stored already. */
  rolesFor({ active, term, setting }: Activation, kind: RoleKind): Map<number, Role> {
    const roles = new Map<number, Role>();
    for (const [partition, { role }] of this.shown) {
      const own = this.partOf(partition, kind);
      const wanted = own && { active, term, setting, ...own };
      if (wanted !== undefined && !isSame(wanted, role)) roles.set(partition, wanted);
    }
    return roles;
  }

  /** Undefined for a partition of a mirror whose cursor was not read yet. */
  private partOf(partition: number, kind: RoleKind): Partial<Role> | undefined {
    if (kind === 'active') return {};
    if (kind === 'used' || kind === 'kept') return { stop: kind };
    if (typeof kind === 'object') {
      const { cluster, histories } = kind.replaces;
      const { newestLedger, acknowledged } = histories.get(partition)?.last ?? {};
      return { replaced: { cluster, newestLedger, acknowledged: acknowledged?.at(-1)?.[1] } };
    }
    const { last } = this.histories.get(partition) ?? {};
    const { role, usage } = this.shown.get(partition) ?? {};
    if (last === undefined || usage === undefined) return undefined;
    // Only the stored counter, and that from before the cursor was read, are known to be harmless.
    const { departed } = usage.departed === role?.mirror?.departed ? usage : last;
    const mirror = { newestLedger: last.newestLedger, departed };
    return { mirror, isCreated: this.role?.isCreated, isGuess: kind === 'guess' || undefined };
  }
}

function isSame(a: Role, b: Role | undefined): boolean {
  return (
    a.active === b?.active &&
    a.term === b.term &&
    a.stop === b.stop &&
    a.isGuess === b.isGuess &&
    a.mirror?.newestLedger === b.mirror?.newestLedger &&
    a.mirror?.departed === b.mirror?.departed
  );
}
