/** Keeps the roles of a topic's subscriptions: it gives the facts of all clusters to the decisions of the core, and stores the results. */
import { messageOf } from '../../../core/errors.js';
import { type Candidate, chooseActive, type KnownActivation, latestOf } from '../../../core/subscriptions/index.js';
import type { Clock } from '../../../ports/index.js';
import type { ClusterView, Needs, Partitions } from './cluster-view.js';
import { storeRoles } from './mirrors.js';

export interface RolesOptions {
  readonly subscriptions: readonly string[];
  /** The setting `active`. */
  readonly active: string | undefined;
  /** False if another process follows from this cluster. This only saves work: several followers are safe. */
  readonly leads: (cluster: string) => boolean;
  /** Called when the active cluster of a subscription is first known, and when it changes. */
  readonly onActive: (subscription: string, cluster: string) => void;
  readonly clock: Clock;
}

/** How long the first decision waits for a cluster that neither answers nor fails. */
const PATIENCE_MS = 9_000;

export class Roles {
  /** Both by cluster and subscription. */
  private readonly known = new Map<string, KnownActivation | undefined>();
  private readonly failures = new Map<string, string | undefined>();
  private firstAtMs: number | undefined;

  constructor(
    readonly views: readonly ClusterView[],
    private readonly options: RolesOptions,
  ) {}

  of(view: ClusterView, name: string): KnownActivation | undefined {
    return this.known.get(keyOf(view, name));
  }

  activeOf(view: ClusterView, name: string): ClusterView | undefined {
    return this.views.find(({ cluster }) => cluster === this.of(view, name)?.active);
  }

  /** Why a role could not be stored. */
  failureOf(view: ClusterView, name: string): string | undefined {
    return this.failures.get(keyOf(view, name));
  }

  /** Reads a cluster, and stores the roles that follow from it. */
  readonly refresh = async (view: ClusterView): Promise<Partitions> => {
    const needs = this.needsOf(view);
    const partitions = await view.refresh(needs);
    for (const name of this.options.subscriptions) {
      const one = view.of(name);
      if (one.mirror === 'mirror') one.confirmMirror();
      const rolesOf = () => {
        this.decide(view, name);
        const activation = this.of(view, name);
        const isReplicated = one.role !== undefined || this.views.some((other) => areLinked(view, other));
        return activation && isReplicated ? one.newRoles(activation, needs(name)) : [];
      };
      this.decide(view, name);
      const stored = storeRoles(view, name, rolesOf, this.activeOf(view, name));
      this.failures.set(keyOf(view, name), await stored.then(() => undefined, messageOf));
    }
    return partitions;
  };

  private needsOf(view: ClusterView): Needs {
    return (name) => {
      const active = this.activeOf(view, name) ?? view;
      const needsEvidence = (other: ClusterView) => {
        const { exists, mirror, hasConsumers, isVisited, hadApplication } = other.of(name);
        return (
          other !== view &&
          (other.hasTopic === undefined || (exists ? mirror !== 'mirror' || hasConsumers || isVisited : hadApplication))
        );
      };
      const own = view.of(name);
      // A cursor that moves without consumers was probably skipped, and a crash would take the counters that show it.
      const isUnattended = own.histories.size > 0 && !own.hasConsumers;
      return {
        isCounted:
          isUnattended ||
          active !== view ||
          own.role?.mirror !== undefined ||
          this.groupOf(view, name).some(needsEvidence),
        wasSynced: this.views.some((one) => one.hasTopic === undefined || one.of(name).role !== undefined),
        isUndecided: !this.of(view, name)?.term && this.views.some((one) => one !== view && one.of(name).exists),
        hasOtherWriter: active !== view && active.failure === undefined && !this.options.leads(active.cluster),
      };
    };
  }

  private decide(view: ClusterView, name: string): void {
    const { clock, active, leads, onActive } = this.options;
    const nowMs = clock.now();
    this.firstAtMs ??= nowMs;
    const isHeard = this.views.every(({ partitions, failure }) => (partitions ?? failure) !== undefined);
    if (!isHeard && nowMs - this.firstAtMs < PATIENCE_MS) return;
    const group = this.groupOf(view, name);
    const before = latestOf(group.map((one) => this.of(one, name)));
    const setting = group.some(({ cluster }) => cluster === active) ? active : undefined;
    const chosen = chooseActive(
      before,
      group.map((one) => candidateOf(one, name)),
      setting,
      nowMs,
    );
    // A cluster that is alone may later be linked with the one that has the consumers.
    const now = chosen && group.length === 1 ? { ...chosen, term: 0 } : chosen;
    for (const one of group) {
      this.known.set(keyOf(one, name), now);
      if (now?.term && now.active === one.cluster) one.of(name).hadApplication = true;
    }
    const isChanged = !before?.term || before.active !== now?.active;
    if (now?.term && isChanged && leads(now.active)) onActive(name, now.active);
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

export function areLinked(a: ClusterView, b: ClusterView): boolean {
  return a.sendsTo(b) || b.sendsTo(a);
}

function keyOf({ cluster }: ClusterView, name: string): string {
  return `${cluster}/${name}`;
}

function candidateOf(view: ClusterView, name: string): Candidate {
  const { cluster, exists, hasExisted, role, hasConsumers, isAcknowledging, usedAtMs } = view.of(name);
  const isUnreachable = view.failure !== undefined || view.hasTopic === undefined;
  const missing = hasExisted ? 'deleted' : 'absent';
  const state = isUnreachable ? 'unreachable' : exists ? 'present' : missing;
  return { cluster, state, role, hasConsumers, isAcknowledging, usedAtMs };
}
