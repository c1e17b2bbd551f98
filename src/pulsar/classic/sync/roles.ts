/**
 * Keeps the roles of a topic's subscriptions. Each reading of a cluster is followed by one decision of the rule, and the roles are
 * stored from the latest decision. The queries only return its parts.
 */

import { messageOf } from '../../../modules/errors.js';
import {
  type ClusterFacts,
  decideRoles,
  type RoleDecision,
  type RoleFacts,
  type StandbySigns,
  type StandbyVerdict,
} from '../../../supervisor/core/subscriptions/index.js';
import {
  type Activation,
  activationOf,
  hasMirrorRole,
  isSynced,
  isWorthSearching,
  nextActivation,
  type Role,
  wasMirrorOf,
} from '../decide/index.js';
import { type ClusterView, type Partitions, sideOf } from './cluster-view.js';
import { groupOf } from './groups.js';
import { storeRoles } from './mirrors.js';
import { Owners, type OwnersOptions } from './owners.js';

export interface RolesOptions extends OwnersOptions {
  readonly subscriptions: readonly string[];
  /** Those of the `subscriptions` that are only watched, because they have a mirror and the settings do not select them. */
  readonly unselected?: ReadonlySet<string>;
  /** True for a subscription that the settings do not list by its name. */
  readonly isByPattern: (name: string) => boolean;
  /** The present value of the setting `active`. */
  readonly active: () => string | undefined;
  /** False if another process follows from this cluster. This only saves work: several followers are safe. */
  readonly leads: (cluster: string) => boolean;
  /** Called when the active cluster of a subscription is first stored, and when it changes. */
  readonly onActive: (subscription: string, cluster: string) => void;
}

/** The latest activation that this process has seen stored, and since when it has known its active cluster. */
type Known = Activation & { readonly sinceMs: number };

/** `isLeftOut`: the name matches a pattern, but the active cluster lacks the subscription, and it was never synced. Or it is not selected, and has no mirror. */
type Decision = RoleDecision & { readonly isLeftOut?: true };

type Difference = ClusterFacts['difference'];

/** How long the first decision waits for a cluster that neither answers nor fails. */
const PATIENCE_MS = 9_000;

export class Roles {
  readonly owners: Owners;
  /** All by cluster and subscription. */
  private readonly known = new Map<string, Known | undefined>();
  private readonly decisions = new Map<string, Decision>();
  private readonly failures = new Map<string, string | undefined>();
  /** How the standbys that wait differ from the active cluster. */
  private readonly differences = new Map<string, Difference>();
  /** When this process has found a standby stopped. */
  private readonly stoppedAtMs = new Map<string, number>();
  private firstAtMs: number | undefined;

  constructor(
    readonly views: readonly ClusterView[],
    private readonly options: RolesOptions,
  ) {
    this.owners = new Owners(options, (name) => this.isSelected(name));
  }

  /** Undefined until a cluster has stored a role. */
  stored(view: ClusterView, name: string): Activation | undefined {
    return this.known.get(keyOf(view, name));
  }

  /** Without a stored role, it is only the cluster whose consumers the standbys wait for. */
  activeOf(view: ClusterView, name: string): ClusterView | undefined {
    const active = this.decisions.get(keyOf(view, name))?.active;
    return this.views.find(({ cluster }) => cluster === active);
  }

  /** Undefined for the active cluster, and for one that shares the topic with no other. */
  verdictOf(view: ClusterView, name: string): StandbyVerdict | undefined {
    return this.decisions.get(keyOf(view, name))?.standbys.get(view.cluster);
  }

  isSelected(name: string): boolean {
    return !this.options.unselected?.has(name);
  }

  isLeftOut(view: ClusterView, name: string): boolean {
    return this.decisions.get(keyOf(view, name))?.isLeftOut === true;
  }

  /** True if the last decision was about both clusters. */
  isShared(a: ClusterView, b: ClusterView, name: string): boolean {
    return this.decisions.get(keyOf(a, name)) === this.decisions.get(keyOf(b, name));
  }

  /** True if nothing can end the doubt about a mirror. Its name is deselected, so both regions may need every message. */
  staysInDoubt(view: ClusterView, name: string): boolean {
    const one = view.of(name);
    return !this.isSelected(name) && one.mirrorUse === 'unknown' && !one.wasWatched;
  }

  /** The evidence for `judgeLoss`. `active` is undefined if the configuration lacks that cluster. */
  signsOf(active: ClusterView | undefined, standby: ClusterView, name: string): StandbySigns {
    const one = standby.of(name);
    const isUnused = this.verdictOf(standby, name)?.state === 'stopped' ? 'no' : one.isUnused;
    const mayHaveMoved = active === undefined || this.mayHaveMoved(active, standby, name);
    return {
      isCreated: one.role?.isCreated === true,
      keeper: this.owners.keeperOf(active, standby, name),
      isUnused: isUnused === 'yes' && mayHaveMoved ? 'unknown' : isUnused,
    };
  }

  /** The activation with which a new mirror is stored. */
  activationFor(view: ClusterView, name: string, active: string): Activation {
    return this.stored(view, name) ?? nextActivation(undefined, active, 'follower');
  }

  /** Why a role could not be stored. */
  failureOf(view: ClusterView, name: string): string | undefined {
    return this.failures.get(keyOf(view, name));
  }

  /** Reads a cluster, and stores the roles that follow from it. */
  readonly refresh = async (view: ClusterView): Promise<Partitions> => {
    const { subscriptions } = this.options;
    if (subscriptions.some((name) => this.isOutdated(view, name))) await view.readStatistics();
    // A mirror that was found after this reading has begun can be newer than the reading.
    const mirrors = this.mirrorsOf(view);
    const partitions = await view.refresh((name) => this.needsCounters(view, name));
    for (const { name, mirror, ids } of mirrors)
      for (const id of ids) if (partitions.get(id)?.acknowledged.has(name) === false) mirror.noteOrphan(id);
    for (const name of subscriptions) await this.store(view, name);
    return partitions;
  };

  /** Call this when a view has changed. */
  decideAll(view: ClusterView): void {
    const nowMs = this.options.clock.now();
    this.firstAtMs ??= nowMs;
    const isHeard = this.views.every(({ partitions, failure }) => (partitions ?? failure) !== undefined);
    if (!isHeard && nowMs - this.firstAtMs < PATIENCE_MS) return;
    for (const name of this.options.subscriptions) this.decide(view, name);
  }

  /** Decides with a comparison that has just ended, and stores the role. Later decisions take any difference for unproven. */
  async noteComparison(view: ClusterView, name: string, difference: Difference): Promise<void> {
    const key = keyOf(view, name);
    this.differences.set(key, difference);
    this.decide(view, name);
    await this.store(view, name);
    const waits = this.verdictOf(view, name)?.state === 'waiting';
    this.differences.set(key, waits && difference !== 'none' ? 'unproven' : undefined);
  }

  /** Stores the role of the latest decision. */
  async store(view: ClusterView, name: string): Promise<void> {
    const key = keyOf(view, name);
    const one = view.of(name);
    const { state } = this.verdictOf(view, name) ?? {};
    const isUnused = state === 'mirror' ? one.mirrorUse !== 'used' : state !== 'stopped' && one.mirrorUse === 'unused';
    if (isUnused && !this.staysInDoubt(view, name)) one.confirmMirror();
    if (state !== undefined) this.owners.noteDispute(view, name);
    one.forgetOrphans(this.adopted(view, name));
    const storing = storeRoles(view, name, () => this.newRoles(view, name), this.activeOf(view, name));
    this.failures.set(key, await storing.then(() => undefined, messageOf));
    if (this.verdictOf(view, name)?.state !== 'waiting') this.differences.delete(key);
  }

  /** True if the application may have moved to the standby, or is about to: a cluster is silent, or a role or the setting says so. */
  private mayHaveMoved(active: ClusterView, standby: ClusterView, name: string): boolean {
    const answers = this.isCurrent(active, name) && active.omission === undefined && this.isCurrent(standby, name);
    const isMirror =
      this.stored(standby, name)?.active === active.cluster && standby.of(name).role?.active === active.cluster;
    return !answers || !isMirror || this.options.active() === standby.cluster;
  }

  private newRoles(view: ClusterView, name: string): Iterable<readonly [number, Role]> {
    const { active, standbys } = this.decisions.get(keyOf(view, name)) ?? {};
    const { cluster } = view;
    const one = view.of(name);
    const stored = this.stored(view, name);
    // Without the setting, no subscription becomes a mirror, and a role that `end` has removed does not return.
    if (!this.isSelected(name) && one.role?.mirror === undefined) return [];
    if (this.owners.isForeign(view, name)) return [];
    if (stored?.active === cluster) {
      // A cluster that has always been active is written to only if another one has consumers. That one could lose its role.
      const { role } = one;
      const hasRival = [...(standbys?.values() ?? [])].some(({ state }) => state === 'stopped');
      const isDue = role === undefined ? hasRival : role.active !== cluster || role.term === 0;
      return isDue ? one.rolesFor(stored, 'active') : [];
    }
    const verdict = standbys?.get(cluster);
    const claim = this.owners.claimOn(view, name);
    if (verdict?.state === 'stopped') {
      const mayBeFailover = verdict.reason === 'used' && this.mayBeFailover(view, name);
      return one.rolesFor(stored ?? { active: cluster, term: 0 }, verdict.reason, { mayBeFailover, claim });
    }
    if (verdict === undefined || active === undefined) return [];
    if (!this.isCurrent(view, name) || this.hasOtherWriter(view, active)) return [];
    if (verdict.state === 'waiting' || this.staysInDoubt(view, name))
      return one.role?.active === active ? one.rolesWhileWaiting(claim) : [];
    const adopted = this.adopted(view, name);
    const orphans = one.orphans.filter((id) => !adopted.includes(id));
    const kind = verdict.isGuess ? 'guess' : 'mirror';
    return one.rolesFor(this.activationFor(view, name, active), kind, { orphans, claim });
  }

  /** The mirrors that this process keeps for a cluster, with their partitions. */
  private mirrorsOf({ cluster }: ClusterView) {
    const { subscriptions, leads } = this.options;
    return (leads(cluster) ? this.views : []).flatMap((view) =>
      subscriptions.flatMap((name) => {
        const mirror = view.of(name);
        const isMirror = mirror.role?.active === cluster && mirror.role.mirror !== undefined;
        return isMirror ? { name, mirror, ids: [...mirror.statistics.keys()] } : [];
      }),
    );
  }

  /** The partitions whose new original has just been compared, and takes nothing from the mirror. */
  private adopted(view: ClusterView, name: string): readonly number[] {
    const isEqual = this.differences.get(keyOf(view, name)) === 'none';
    return isEqual ? view.of(name).returnedOn(this.activeOf(view, name)?.of(name)) : [];
  }

  /** See `Role`. */
  private mayBeFailover(view: ClusterView, name: string): boolean {
    const active = this.activeOf(view, name);
    if (active === undefined || !wasMirrorOf(active.cluster, view.of(name).role)) return false;
    return active.askedAtMs <= (this.stoppedAtMs.get(keyOf(view, name)) ?? Number.NEGATIVE_INFINITY);
  }

  private decide(view: ClusterView, name: string): void {
    const group = groupOf(view, name, this.views);
    if (group.every((one) => this.isCurrent(one, name) && !one.of(name).exists)) this.forget(group, name);
    const stored = this.learn(group, name)?.active;
    const named = group.find(({ cluster }) => cluster === this.options.active());
    const given = { stored, setting: named?.cluster, isByPattern: this.options.isByPattern(name) };
    const clusters = group.map((one) => this.factsOf(one, name, group, given));
    const isSelected = !given.isByPattern || (named ? [named] : group).some((one) => one.of(name).exists);
    const isEnded = !this.isSelected(name) && !group.some((one) => hasMirrorRole(one.of(name).statistics));
    let decision: Decision;
    if (isEnded || (!isSelected && !group.some((one) => isSynced(one.of(name).role))))
      decision = { active: undefined, standbys: new Map(), isLeftOut: true };
    // A cluster that is alone may later be linked with the one that has the consumers, so it stores nothing.
    else if (group.length === 1)
      decision = { active: view.of(name).exists ? view.cluster : undefined, standbys: new Map() };
    else decision = decideRoles({ clusters, ...given });
    for (const [index, one] of group.entries()) {
      const key = keyOf(one, name);
      this.decisions.set(key, decision);
      if (decision.standbys.get(one.cluster)?.state !== 'stopped') this.stoppedAtMs.delete(key);
      else if (!this.stoppedAtMs.has(key)) this.stoppedAtMs.set(key, this.options.clock.now());
      if (one.cluster === stored) one.of(name).forgetConsumers();
      else if (group.length > 1) one.of(name).remember(clusters[index]?.consumers ?? 'none');
    }
  }

  private factsOf(
    view: ClusterView,
    name: string,
    group: readonly ClusterView[],
    { stored, setting }: Pick<RoleFacts, 'stored' | 'setting'>,
  ): ClusterFacts {
    const source = group.find(({ cluster }) => cluster === stored)?.of(name);
    // A visitor that has left must not make its cluster the first active one.
    const recentAtMs = (stored ?? setting) === undefined ? undefined : this.options.clock.now();
    const facts = view.of(name).facts(source, recentAtMs, this.hasOtherWriter(view, stored));
    if (!this.isCurrent(view, name)) return { ...facts, presence: 'unknown', consumers: 'none' };
    if (stored === undefined && facts.presence === 'absent')
      return { ...facts, hasHistory: group.some((other) => hasHistory(view, other, name)) };
    // Pulsar syncs a replicated subscription only if all clusters answer each other.
    const isReplicated = facts.isReplicated && group.every((other) => other === view || view.sendsTo(other));
    return { ...facts, isReplicated, difference: this.differences.get(keyOf(view, name)) };
  }

  /** A later subscription of the same name may belong to another application. */
  private forget(group: readonly ClusterView[], name: string): void {
    for (const one of group) {
      this.known.delete(keyOf(one, name));
      one.of(name).forgetConsumers();
    }
  }

  /** Takes up the latest stored role of a group. */
  private learn(group: readonly ClusterView[], name: string): Known | undefined {
    const { clock, leads, onActive } = this.options;
    const before = activationOf(group.map((one) => this.known.get(keyOf(one, name))));
    const { active, term } = activationOf([before, ...group.map((one) => one.of(name).role)]) ?? {};
    if (active === undefined || term === undefined) return undefined;
    const isChange = before !== undefined && before.active !== active;
    const known = {
      active,
      term,
      sinceMs: isChange ? clock.now() : (before?.sinceMs ?? Number.NEGATIVE_INFINITY),
    };
    for (const one of group) this.known.set(keyOf(one, name), known);
    if (before?.active !== active && leads(active)) onActive(name, active);
    return known;
  }

  /** True if a standby was last read before the active cluster changed. It may then show the consumers that it had as the active one. */
  private isOutdated(view: ClusterView, name: string): boolean {
    const known = this.known.get(keyOf(view, name));
    return known !== undefined && known.active !== view.cluster && view.currentAtMs < known.sinceMs;
  }

  private isCurrent(view: ClusterView, name: string): boolean {
    return view.failure === undefined && view.partitions !== undefined && !this.isOutdated(view, name);
  }

  /** True if the leader of the active cluster is another process, and can acknowledge on this standby. */
  private hasOtherWriter(view: ClusterView, activeCluster: string | undefined): boolean {
    const active = this.views.find(({ cluster }) => cluster === activeCluster) ?? view;
    return active !== view && active.failure === undefined && !this.options.leads(active.cluster);
  }

  /** The counters show who has moved a cursor. On the active cluster, that matters only while a standby waits. */
  private needsCounters(view: ClusterView, name: string): boolean {
    const { active, standbys = [], isLeftOut } = this.decisions.get(keyOf(view, name)) ?? {};
    if (isLeftOut) return false;
    return active !== view.cluster || [...standbys].some(([, { state }]) => state === 'waiting');
  }
}

/** True if a new mirror of `source` would not begin at the first entry. */
function hasHistory(view: ClusterView, source: ClusterView, name: string): boolean {
  return [...source.of(name).histories].some(([id, { last }]) =>
    isWorthSearching(last, sideOf(view.cluster, name, view.partitions?.get(id))),
  );
}

function keyOf({ cluster }: ClusterView, name: string): string {
  return `${cluster}/${name}`;
}
