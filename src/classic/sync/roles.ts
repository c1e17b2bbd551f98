/** Keeps the roles of a topic's subscriptions: it gives the facts of all clusters to the rule, and stores its decisions. */
import { messageOf } from '../../core/errors.js';
import {
  type ClusterFacts,
  decideRoles,
  type RoleDecision,
  type StandbyVerdict,
} from '../../core/subscriptions/index.js';
import type { Clock } from '../../ports/index.js';
import { type Activation, activationOf, isWorthSearching, nextActivation, type Role } from '../decide/index.js';
import { type ClusterView, type Partitions, sideOf } from './cluster-view.js';
import { storeRoles } from './mirrors.js';

export interface RolesOptions {
  readonly subscriptions: readonly string[];
  /** The present value of the setting `active`. */
  readonly active: () => string | undefined;
  /** False if another process follows from this cluster. This only saves work: several followers are safe. */
  readonly leads: (cluster: string) => boolean;
  /** Called when the active cluster of a subscription is first stored, and when it changes. */
  readonly onActive: (subscription: string, cluster: string) => void;
  readonly clock: Clock;
}

/** The latest activation that this process has seen stored, and since when it has known its active cluster. */
type Known = Activation & { readonly sinceMs: number };

/** Facts that hold for one decision: the cluster that does not answer at all, and how the judged one differs from the active one. */
interface Findings extends Pick<ClusterFacts, 'difference'> {
  readonly lost?: ClusterView | undefined;
}

/** How long the first decision waits for a cluster that neither answers nor fails. */
const PATIENCE_MS = 9_000;

export class Roles {
  /** All by cluster and subscription. */
  private readonly known = new Map<string, Known | undefined>();
  private readonly decisions = new Map<string, RoleDecision>();
  private readonly failures = new Map<string, string | undefined>();
  /** The standbys that wait although they were compared. Until the next comparison, they count as unproven. */
  private readonly differences = new Set<string>();
  private firstAtMs: number | undefined;

  constructor(
    readonly views: readonly ClusterView[],
    private readonly options: RolesOptions,
  ) {}

  /** Undefined until a cluster has stored a role. */
  stored(view: ClusterView, name: string): Activation | undefined {
    return this.known.get(keyOf(view, name));
  }

  /** As of the last decision. Without a stored role, it is only the cluster whose consumers the standbys wait for. */
  activeOf(view: ClusterView, name: string): ClusterView | undefined {
    const active = this.decisions.get(keyOf(view, name))?.active;
    return this.views.find(({ cluster }) => cluster === active);
  }

  /** Decides with the latest facts. Undefined for the active cluster, and for one that shares the topic with no other. */
  verdictOf(view: ClusterView, name: string): StandbyVerdict | undefined {
    return this.decide(view, name)?.standbys.get(view.cluster);
  }

  /** True if the last decision was about both clusters. */
  isShared(a: ClusterView, b: ClusterView, name: string): boolean {
    return this.decisions.get(keyOf(a, name)) === this.decisions.get(keyOf(b, name));
  }

  /** The activation with which a new mirror is stored. */
  activationFor(view: ClusterView, name: string, active: string): Activation {
    return this.stored(view, name) ?? this.next(undefined, active);
  }

  /** Why a role could not be stored. */
  failureOf(view: ClusterView, name: string): string | undefined {
    return this.failures.get(keyOf(view, name));
  }

  /** Reads a cluster, and stores the roles that follow from it. */
  readonly refresh = async (view: ClusterView): Promise<Partitions> => {
    const { subscriptions } = this.options;
    if (subscriptions.some((name) => this.isOutdated(view, name))) await view.look();
    const partitions = await view.refresh((name) => this.needsCounters(view, name));
    for (const name of subscriptions) await this.settle(view, name);
    return partitions;
  };

  /** Decides, and stores the role of one cluster. `difference` must be from a comparison that has just ended. */
  async settle(view: ClusterView, name: string, difference?: Findings['difference']): Promise<void> {
    const key = keyOf(view, name);
    const one = view.of(name);
    if (difference === 'none') this.differences.delete(key);
    else if (difference !== undefined) this.differences.add(key);
    const verdict = this.decide(view, name, { difference })?.standbys.get(view.cluster);
    if (verdict?.state !== 'waiting') this.differences.delete(key);
    if (verdict?.state === 'mirror' && one.sight !== 'used') one.confirmMirror();
    const active = this.activeOf(view, name);
    const isFirstUse = () => active !== view && one.role?.mirror !== undefined && one.isAcknowledging;
    const isAsked = isFirstUse();
    const lost = isAsked && (await active?.topic.isLost()) ? active : undefined;
    // Whether a first acknowledgement is a failover depends on that answer, so a later one waits for the next reading.
    const rolesOf = () => (isFirstUse() && !isAsked ? [] : this.newRoles(view, name, { lost, difference }));
    this.failures.set(key, await storeRoles(view, name, rolesOf, active).then(() => undefined, messageOf));
    this.decide(view, name);
  }

  private next(latest: Activation | undefined, active: string): Activation {
    return nextActivation(latest, { active, setting: this.options.active() }, 'follower');
  }

  private newRoles(view: ClusterView, name: string, findings: Findings): Iterable<readonly [number, Role]> {
    const { active, replaced, standbys } = this.decide(view, name, findings) ?? {};
    const { cluster } = view;
    const one = view.of(name);
    const stored = this.stored(view, name);
    if (active === cluster && replaced !== undefined && findings.lost !== undefined)
      return one.rolesFor(this.next(stored, cluster), { replaces: findings.lost.of(name) });
    if (stored?.active === cluster) {
      // A cluster that has always been active is written to only if another one has consumers. That one could lose its role.
      const { role } = one;
      const hasRival = [...(standbys?.values() ?? [])].some(({ state }) => state === 'stopped');
      const isDue = role === undefined ? hasRival : role.active !== cluster || role.term === 0;
      return isDue ? one.rolesFor(stored, 'active') : [];
    }
    const verdict = standbys?.get(cluster);
    if (verdict?.state === 'stopped') return one.rolesFor(stored ?? { active: cluster, term: 0 }, verdict.reason);
    if (verdict?.state !== 'mirror' || active === undefined || this.hasOtherWriter(view, name)) return [];
    return one.rolesFor(this.activationFor(view, name, active), verdict.isGuess ? 'guess' : 'mirror');
  }

  /** Undefined while the clusters have not been heard. */
  private decide(view: ClusterView, name: string, findings: Findings = {}): RoleDecision | undefined {
    const active = this.options.active();
    const nowMs = this.options.clock.now();
    this.firstAtMs ??= nowMs;
    const isHeard = this.views.every(({ partitions, failure }) => (partitions ?? failure) !== undefined);
    if (!isHeard && nowMs - this.firstAtMs < PATIENCE_MS) return undefined;
    const group = this.groupOf(view, name);
    const stored = this.learn(group, name)?.active;
    const source = group.find(({ cluster }) => cluster === stored)?.of(name);
    const setting = group.some(({ cluster }) => cluster === active) ? active : undefined;
    // A visitor that has left must not make its cluster the first active one.
    const recentAtMs = (stored ?? setting) === undefined ? undefined : nowMs;
    const factsOf = (one: ClusterView): ClusterFacts => {
      const facts = one.of(name).facts(source, recentAtMs, this.hasOtherWriter(one, name));
      if (one === findings.lost) return { ...facts, presence: 'lost', consumers: 'none' };
      if (one.failure !== undefined || one.partitions === undefined || this.isOutdated(one, name))
        return { ...facts, presence: 'unknown', consumers: 'none' };
      if (stored === undefined && facts.presence === 'absent')
        return { ...facts, hasHistory: group.some((other) => hasHistory(one, other, name)) };
      const remembered = this.differences.has(keyOf(one, name)) ? 'unproven' : undefined;
      return { ...facts, difference: (one === view && findings.difference) || remembered };
    };
    const clusters = group.map(factsOf);
    // A cluster that is alone may later be linked with the one that has the consumers, so it stores nothing.
    const alone = { active: view.of(name).exists ? view.cluster : undefined, standbys: new Map() };
    const decision = group.length === 1 ? alone : decideRoles({ stored, setting, clusters });
    for (const [index, one] of group.entries()) {
      // A failover holds only when it is stored.
      if (findings.lost === undefined) this.decisions.set(keyOf(one, name), decision);
      if (one.cluster === stored) one.of(name).forgetConsumers();
      else if (group.length > 1) one.of(name).remember(clusters[index]?.consumers ?? 'none');
    }
    return decision;
  }

  /** Takes up the latest stored role of a group. */
  private learn(group: readonly ClusterView[], name: string): Known | undefined {
    const { clock, leads, onActive } = this.options;
    const before = activationOf(group.map((one) => this.known.get(keyOf(one, name))));
    const { active, term, setting } = activationOf([before, ...group.map((one) => one.of(name).role)]) ?? {};
    if (active === undefined || term === undefined) return undefined;
    const isChange = before !== undefined && before.active !== active;
    const known = {
      active,
      term,
      setting,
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

  private hasOtherWriter(view: ClusterView, name: string): boolean {
    const active = this.activeOf(view, name) ?? view;
    return active !== view && active.failure === undefined && !this.options.leads(active.cluster);
  }

  /** The counters show who has moved a cursor. On the active cluster, that matters only while a standby waits. */
  private needsCounters(view: ClusterView, name: string): boolean {
    const { active, standbys = [] } = this.decisions.get(keyOf(view, name)) ?? {};
    return active !== view.cluster || [...standbys].some(([, { state }]) => state === 'waiting');
  }

  /** The clusters that share the topic with this one. Others can have an unrelated topic of the same name. */
  private groupOf(view: ClusterView, name: string): readonly ClusterView[] {
    const follows = (a: ClusterView, b: ClusterView) => a.of(name).role?.active === b.cluster;
    const belongTogether = (a: ClusterView, b: ClusterView) =>
      !a.partitions || !b.partitions || areLinked(a, b) || follows(a, b) || follows(b, a);
    const group = new Set([view]);
    for (const one of group) for (const other of this.views) if (belongTogether(one, other)) group.add(other);
    return this.views.filter((one) => group.has(one));
  }
}

/** True if a new mirror of `source` would not begin at the first entry. */
function hasHistory(view: ClusterView, source: ClusterView, name: string): boolean {
  return [...source.of(name).histories].some(([id, { last }]) =>
    isWorthSearching(last, sideOf(view.cluster, name, view.partitions?.get(id))),
  );
}

export function areLinked(a: ClusterView, b: ClusterView): boolean {
  return a.sendsTo(b) || b.sendsTo(a);
}

function keyOf({ cluster }: ClusterView, name: string): string {
  return `${cluster}/${name}`;
}
