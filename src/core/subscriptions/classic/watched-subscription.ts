/** All that a process knows about one subscription on one cluster, and the roles that its partitions have to store. */
import { type Circumstances, CursorHistory, type CursorReading } from './cursor-history.js';
import { type Activation, latestOf, type MirrorState, mirrorState, type Role } from './roles.js';
import { type ClassicSide, keepsLedgers, type Marks, type Reading } from './twins.js';
import type { Usage } from './usage.js';

/** What is stored with a subscription in one partition. */
export interface Stored {
  readonly role: Role | undefined;
  readonly marks: Marks;
  /** The properties of the application, if it has any. */
  readonly properties: object | undefined;
}

/** By partition, for those that have the subscription. */
export type ClassicSubscription = ReadonlyMap<number, Stored & { readonly usage: Usage }>;

export function hasConsumers(subscription: ClassicSubscription | undefined): boolean {
  return [...(subscription?.values() ?? [])].some(({ usage }) => usage.hasConsumers);
}

/** Each round asks for these many times, and they change only with the statistics. */
function summaryOf(shown: ClassicSubscription) {
  const partitions = [...shown.values()];
  const roles = partitions.map(({ role }) => role);
  const latest = latestOf(roles);
  return {
    shown,
    hasConsumers: hasConsumers(shown),
    hasServed: partitions.some(({ usage }) => usage.hasConsumers || usage.delivered > 0),
    isVisited: partitions.some(({ role, usage }) => usage.delivered !== role?.mirror?.departed),
    isAcknowledging: partitions.some(({ usage }) => usage.acknowledgedAtMs > 0),
    role: roles.find((role) => role?.term === latest?.term && role?.mirror === undefined) ?? latest,
  };
}

export class WatchedSubscription {
  readonly histories = new Map<number, CursorHistory>();
  /** See `Candidate`. */
  usedAtMs: number | undefined;
  /** True if this has been the active cluster or has had consumers, and is no mirror since. An application may only be stopped here. */
  hadApplication = false;
  hasExisted = false;
  /** The term of a mirror on which a consumer has acknowledged. Its broker can lose the counters before the end is stored. */
  private usedInTerm: number | undefined;
  private summary = summaryOf(new Map());

  constructor(readonly cluster: string) {}

  /** The latest statistics. */
  get shown(): ClassicSubscription {
    return this.summary.shown;
  }

  set shown(shown: ClassicSubscription) {
    this.summary = summaryOf(shown);
  }

  get exists(): boolean {
    return this.shown.size > 0;
  }

  get hasConsumers(): boolean {
    return this.summary.hasConsumers;
  }

  /** True if consumers have got messages from a mirror since its last check. The next reading of its cursor can end it. */
  get isVisited(): boolean {
    return this.summary.isVisited;
  }

  get isAcknowledging(): boolean {
    return this.summary.isAcknowledging;
  }

  /** A new partition has the role of the others. If one partition has stored the end of a mirror, that holds for all. */
  get role(): Role | undefined {
    return this.summary.role;
  }

  /** Undefined unless the stored role is that of a mirror. */
  get mirror(): MirrorState | undefined {
    if (this.role?.mirror === undefined) return undefined;
    if (this.wasUsed) return 'used';
    let worst: MirrorState = 'mirror';
    for (const [partition, { role, usage }] of this.shown) {
      const { isDisturbed = true, last } = this.histories.get(partition) ?? {};
      const state = mirrorState(role?.mirror, { usage, isDisturbed, newestLedger: last?.newestLedger });
      if (state === 'used') return state;
      if (state === 'unsure') worst = state;
    }
    return worst;
  }

  private get wasUsed(): boolean {
    return this.usedInTerm !== undefined && this.usedInTerm === this.role?.term;
  }

  show(shown: ClassicSubscription | undefined, atMs: number): void {
    this.shown = shown ?? new Map();
    this.hasExisted ||= this.exists;
    if (this.isAcknowledging) this.usedAtMs = atMs;
    this.hadApplication ||= this.role?.mirror === undefined && this.summary.hasServed;
    if (this.role?.mirror === undefined) this.usedInTerm = undefined;
    else if (this.isAcknowledging) this.usedInTerm = this.role.term;
  }

  /** `now` is undefined if the partition lacks the subscription. */
  hasMoved(partition: number, now: ClassicSide | undefined): boolean {
    const history = this.histories.get(partition);
    return history === undefined ? now !== undefined : now === undefined || history.hasMoved(now);
  }

  *add(
    partition: number,
    cursor: CursorReading,
    circumstances: Omit<Circumstances, 'counted' | 'isStandby'> & {
      readonly isCounted: boolean;
      readonly wasSynced: boolean;
      /** True if several clusters have the subscription, and none is known to be active. */
      readonly isUndecided?: boolean | undefined;
      readonly atMs: number;
    },
  ): Reading<void> {
    const known = this.histories.get(partition);
    // After a restore, the same positions can name other entries.
    const history = known?.last && keepsLedgers(known.last, cursor) ? known : new CursorHistory();
    const isFirst = history !== known;
    const stored = this.shown.get(partition);
    // The earlier acknowledgements of a standby include those of isthmus.
    const wasStandby = this.role !== undefined || stored?.marks.unproven !== undefined;
    // Over a long time, unacknowledged deliveries can hide a skip. Only the very first start takes that risk.
    const isUnaccountable = isFirst && (wasStandby || circumstances.wasSynced);
    const counted = circumstances.isCounted && !isUnaccountable ? stored?.usage : undefined;
    const isStandby =
      this.role === undefined ? !isFirst && circumstances.isUndecided === true : this.role.active !== this.cluster;
    const { hasOtherWriter, isAfterOutage } = circumstances;
    const isUsed = yield* history.add(cursor, { hasOtherWriter, isAfterOutage, counted, isStandby });
    this.histories.set(partition, history);
    if (isUsed && this.mirror !== 'mirror') this.usedAtMs = isFirst ? (this.usedAtMs ?? 0) : circumstances.atMs;
  }

  /** Notes that no consumer has acknowledged up to the last readings. */
  confirmMirror(): void {
    this.hadApplication = false;
    for (const history of this.histories.values()) history.isDisturbed = false;
  }

  /** True if the setting `active` makes this subscription a mirror, and that is not stored yet. */
  isDeclaredBy({ active, setting }: Activation): boolean {
    return setting === active && active !== this.cluster && this.role?.setting !== setting;
  }

  /** The roles that differ from the stored ones. With `hasOtherWriter`, a moved cursor is no sign of a consumer. */
  newRoles(activation: Activation, { hasOtherWriter }: Pick<Circumstances, 'hasOtherWriter'>): Map<number, Role> {
    const { role, mirror } = this;
    const isActive = activation.active === this.cluster;
    // The subscription of a cluster that has always been active is never written to.
    if (activation.term === 0 || activation.term < (role?.term ?? 0) || (isActive && role === undefined))
      return new Map();
    const hasEnded = isActive || this.isAcknowledging;
    if (!hasEnded && this.isDeclaredBy(activation)) return this.rolesFor(activation, 'declared');
    const isKept = !hasEnded && !this.wasUsed && mirror !== undefined && (mirror !== 'used' || hasOtherWriter);
    return this.rolesFor(activation, !isKept ? 'own' : mirror === 'mirror' && !hasOtherWriter ? 'checked' : 'kept');
  }

  /** `own` is no mirror. The other kinds differ in the counters that they store. Leaves out the roles that are stored already. */
  rolesFor({ active, term, setting }: Activation, kind: 'own' | 'declared' | 'checked' | 'kept'): Map<number, Role> {
    const isCreated = kind === 'own' ? undefined : this.role?.isCreated;
    const roles = new Map<number, Role>();
    for (const [partition, { role, usage }] of this.shown) {
      const last = this.histories.get(partition)?.last;
      const isChecked = usage.departed === role?.mirror?.departed;
      const checks = {
        own: undefined,
        declared: last && { newestLedger: last.newestLedger, departed: usage.departed },
        // Only the stored counters, and those from before the cursor was read, are known to be harmless.
        checked: last && {
          newestLedger: last.newestLedger,
          departed: isChecked ? usage.departed : last.usage.departed,
        },
        kept: role?.mirror,
      };
      const wanted = { active, term, setting, isCreated, mirror: checks[kind] };
      if ((kind === 'own' || wanted.mirror !== undefined) && !isSame(wanted, role)) roles.set(partition, wanted);
    }
    return roles;
  }
}

function isSame(a: Role, b: Role | undefined): boolean {
  return (
    a.active === b?.active &&
    a.term === b.term &&
    a.setting === b.setting &&
    a.mirror?.newestLedger === b.mirror?.newestLedger &&
    a.mirror?.departed === b.mirror?.departed
  );
}
