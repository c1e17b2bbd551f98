/**
 * Syncs the acknowledgements of one classic topic that Pulsar's own replicator copies: every few seconds, from the active cluster of
 * each subscription to the others. Each cluster is polled separately, so that a lost one does not delay the others.
 */

import { messageOf } from '../../../modules/errors.js';
import { allEnded, type ConcurrencyLimit, sharedAbortController, sleepOrAbort } from '../../../platform/index.js';
import { type Condition, type UnselectedStandby, unselectedConditions } from '../../../supervisor/core/health/index.js';
import type { Random } from '../../../supervisor/ports/index.js';
import type { FollowedSubscription } from '../../../supervisor/runtime/subscriptions/index.js';
import { hasMirrorRole, planWatch, ROUND_MS, SLOW_ROUND_MS, STATISTICS_EVERY, SyncPace } from '../decide/index.js';
import type { FollowedTopic } from '../ports/index.js';
import { ClusterView, type ViewOptions } from './cluster-view.js';
import { StandbyDirection } from './direction.js';
import { Roles, type RolesOptions } from './roles.js';
import { Rounds, type RoundsOptions } from './rounds.js';
import { FIRST_ROUND } from './standby-lines.js';

export interface ClassicFollowerOptions extends RolesOptions, RoundsOptions, Pick<ViewOptions, 'roster'> {
  readonly topics: readonly FollowedTopic[];
  /** Limits the partitions that are read at once on one cluster, or in one direction. */
  readonly turns: (...clusters: string[]) => ConcurrencyLimit;
  readonly random: Random;
  /** The lines of the follower that this one replaces. The status shows them while this one starts. */
  readonly earlierLines: readonly FollowedSubscription[];
}

/** A new follower has read its clusters after this time, unless they are silent. */
const START_MS = 4 * ROUND_MS;
/** The shortest expiry of Pulsar is a minute. A namespace without one can have topics with their own. */
const TOUCH = { shortestMs: 25_000, longestMs: 600_000, shareOfExpiry: 0.4 };

/** The view or the line of the status keeps the failure, and the next round tries again. */
const ignore = () => undefined;

/** The cursors of the standby show whether Pulsar can replicate the subscription, so they count too. */
function activeStateOf(active: ClusterView | undefined, standby: ClusterView): UnselectedStandby['active'] {
  if (active === undefined) return 'unlisted';
  const isRead = active.hasTopic !== undefined && active.failure === undefined && standby.partitions !== undefined;
  return isRead ? undefined : 'unread';
}

export class ClassicFollower {
  readonly roles: Roles;
  private readonly directions: readonly Rounds[];
  private readonly pace: SyncPace;
  private readonly createdAtMs: number;
  /** Those of the stored roles, which each command raises. */
  private terms = '';
  /** By cluster: why its idle subscriptions could not be kept from expiring. */
  private readonly expiryFailures = new Map<string, string | undefined>();
  private readonly stopping = sharedAbortController();

  constructor(private readonly options: ClassicFollowerOptions) {
    const { topics, turns } = options;
    const reading = { signal: this.stopping.signal, isImpatient: true };
    const onChange = (view: ClusterView) => this.roles.decideAll(view);
    const views = topics.map(
      (one) => new ClusterView(one, { ...options, ...reading, onChange, turns: turns(one.cluster) }),
    );
    this.roles = new Roles(views, options);
    this.createdAtMs = options.clock.now();
    this.pace = new SyncPace(this.createdAtMs);
    this.directions = views.flatMap((from) =>
      views
        .filter((to) => to !== from)
        .map((to) => new StandbyDirection(from, to, { ...reading, turns: turns(from.cluster, to.cluster) }))
        .map((direction) => new Rounds(direction, this.roles, this.pace, options)),
    );
    void this.start();
  }

  /** True if all clusters have said that they lack the topic. */
  get isGone(): boolean {
    return this.roles.views.every(({ hasTopic, failure }) => hasTopic === false && failure === undefined);
  }

  stop(): void {
    this.stopping.abort();
  }

  lines(): readonly FollowedSubscription[] {
    const { clock, earlierLines } = this.options;
    const own = this.directions
      .flatMap((one) => one.lines.all())
      .filter((one) => this.roles.isSelected(one.subscription));
    if (clock.now() - this.createdAtMs >= START_MS) return own;
    const lacking = earlierLines.filter(({ subscription }) => own.every((one) => one.subscription !== subscription));
    return [...own, ...lacking.map((line) => ({ ...line, failure: line.failure ?? FIRST_ROUND }))];
  }

  /** Undefined while the cluster, or one of its partitions, does not answer. */
  hasMirrorsOn(cluster: string): boolean | undefined {
    const view = this.roles.views.find((one) => one.cluster === cluster);
    if (view === undefined) return false;
    if (this.options.subscriptions.some((name) => hasMirrorRole(view.of(name).statistics))) return true;
    return view.partitions === undefined || (view.failure ?? view.omission) !== undefined ? undefined : false;
  }

  *expiryConditions(): Iterable<Condition> {
    for (const [cluster, failure] of this.expiryFailures) {
      if (failure === undefined) continue;
      const cause = `an idle subscription may expire, because isthmus cannot connect to it or read its policy: ${failure}`;
      yield {
        code: 'failoverAtRisk',
        place: { topic: this.options.topic, cluster },
        cause,
        remedy: 'remove the cause',
      };
    }
  }

  /** The problems of the mirrors that the settings do not select. */
  *unselectedConditions(): Iterable<Condition> {
    const { topic, leads, clock, unselected = [] } = this.options;
    const { roles } = this;
    const isStarting = clock.now() - this.createdAtMs < START_MS + SLOW_ROUND_MS;
    for (const subscription of unselected) {
      for (const view of roles.views) {
        const from = roles.stored(view, subscription)?.active ?? view.of(subscription).role?.active;
        const active = roles.views.find(({ cluster }) => cluster === from);
        const { role } = view.of(subscription).facts(active?.of(subscription));
        const activeState = activeStateOf(active, view);
        if (from === undefined || role === undefined || (activeState === 'unread' && isStarting)) continue;
        const rounds = this.directions.find(({ direction }) => direction.from === active && direction.to === view);
        const quota = rounds?.lines.of(subscription)?.quota;
        const isMirror = role === 'mirror' && roles.verdictOf(view, subscription)?.state !== 'stopped';
        // The leader of the active cluster measures the quota. The leader of the standby reports the mirror, also in an outage.
        if (quota === undefined && !leads(view.cluster)) continue;
        const conditions = unselectedConditions({
          ...roles.signsOf(active, view, subscription),
          place: { topic, from, to: view.cluster, subscription },
          isScalable: false,
          active: activeState,
          isMirror: isMirror && leads(view.cluster),
          // An eviction from a mirror is what keeps it small.
          threat: quota?.threat === 'evicts' && isMirror && active?.of(subscription).exists ? undefined : quota?.threat,
          failure: quota?.failure,
        });
        yield* conditions;
      }
    }
  }

  private pause(ms: number): Promise<unknown> {
    return sleepOrAbort(this.options.clock, ms, this.stopping.signal);
  }

  private async start(): Promise<void> {
    const { views } = this.roles;
    // Neither the rounds of many topics nor their requests for statistics may come together.
    const offset = this.options.random.next() * STATISTICS_EVERY.calmActive;
    await this.pause((offset % 1) * ROUND_MS);
    if (this.stopping.signal.aborted) return;
    // The first readings are compared with the stored roles.
    await Promise.race([Promise.allSettled(views.map((view) => view.readStatistics())), this.pause(2 * ROUND_MS)]);
    for (const view of views) {
      void this.watch(view, Math.floor(offset));
      void this.preventExpiry(view);
    }
  }

  private async watch(view: ClusterView, first: number): Promise<void> {
    const { roles } = this;
    const own = this.directions.filter(({ direction }) => direction.from === view || direction.to === view);
    const incoming = own.filter(({ direction }) => direction.to === view);
    const outgoing = own.filter(({ direction }) => direction.from === view);
    for (let count = first, next = Promise.resolve<unknown>(0); !this.stopping.signal.aborted; count++, await next) {
      next = this.pause(ROUND_MS);
      const isLeading = roles.views.some(({ cluster }) => this.options.leads(cluster));
      const isBlocked = this.hasConsumersOnStandby();
      this.updatePace(view, isBlocked);
      for (const one of incoming) void one.watchQuotas();
      const plan = planWatch({ ...this.watchFacts(view, own), count, isLeading, isBlocked });
      if (plan === undefined) continue;
      const reading = plan.statistics === 'none' ? undefined : view.readStatistics().catch(ignore);
      if (plan.statistics === 'first') await reading;
      if (plan.refreshesRoles) await Promise.all([reading, roles.refresh(view).catch(ignore)]);
      for (const one of outgoing) void one.start();
      await reading;
    }
  }

  private hasConsumersOnStandby(): boolean {
    const { roles } = this;
    return roles.views.some((one) =>
      this.options.subscriptions.some((name) => {
        const { hasConsumers, role } = one.of(name);
        return (
          hasConsumers &&
          roles.isSelected(name) &&
          role?.stop === undefined &&
          roles.activeOf(one, name) !== one &&
          !roles.isLeftOut(one, name)
        );
      }),
    );
  }

  private updatePace(view: ClusterView, isBlocked: boolean): void {
    const { clock, subscriptions } = this.options;
    const terms = this.roles.views.map((one) => subscriptions.map((name) => one.of(name).role?.term)).join();
    if (isBlocked || view.failure !== undefined || terms !== this.terms) this.pace.wake(clock.now());
    this.terms = terms;
  }

  private watchFacts(view: ClusterView, own: readonly Rounds[]) {
    const nowMs = this.options.clock.now();
    return {
      nowMs,
      isCalm: this.pace.isCalm(nowMs),
      hasFailed: view.failure !== undefined,
      checkedAtMs: view.checkedAtMs,
      rounds: own.map(({ attendedAtMs, isRunning, direction }) => ({
        attendedAtMs,
        isRunning,
        isToCluster: direction.to === view,
      })),
    };
  }

  /** A broker deletes a subscription that has had no consumer for a while, and then its messages. So a consumer connects briefly. */
  private async preventExpiry(view: ClusterView): Promise<void> {
    const { clock, leads, subscriptions } = this.options;
    const isIdleStandby = (name: string) => {
      const active = this.roles.activeOf(view, name) ?? view;
      const isNeeded = active.failure !== undefined || active.of(name).exists;
      return active !== view && isNeeded && view.of(name).exists && !view.of(name).hasConsumers;
    };
    // The application may have moved without a command, and its failback needs the subscription that it has left.
    const isDeserted = (name: string) =>
      this.roles.activeOf(view, name) === view &&
      !view.of(name).hasConsumers &&
      this.roles.views.some((one) => one.of(name).hasConsumers && this.roles.verdictOf(one, name)?.state === 'stopped');
    const startMs = clock.now();
    const touch = async (names: readonly string[]) => {
      const expiryMs = (await view.topic.expiryMs()) ?? 0;
      const everyMs = Math.min(TOUCH.longestMs, Math.max(TOUCH.shortestMs, TOUCH.shareOfExpiry * expiryMs));
      // The connection can refuse a consumer, so the active cluster gets it only if it is known to have an expiry.
      const due = expiryMs > 0 && Number.isFinite(expiryMs) ? names : names.filter(isIdleStandby);
      if (Number.isFinite(expiryMs) || clock.now() - startMs >= everyMs)
        await allEnded(due.map((name) => view.touch(name, everyMs)));
    };
    for (; !this.stopping.signal.aborted; await this.pause(ROUND_MS)) {
      const names =
        leads(view.cluster) && view.failure === undefined
          ? subscriptions.filter((name) => this.roles.isSelected(name) && (isIdleStandby(name) || isDeserted(name)))
          : [];
      const failure = names.length > 0 ? await touch(names).then(ignore, messageOf) : undefined;
      this.expiryFailures.set(view.cluster, failure);
    }
  }
}
