/**
 * Prepares the failover of subscriptions from one cluster to a standby. While consumers are connected, it stores on the standby
 * how far they are. If the standby is a mirror, it also advances its subscription, so that the standby can delete consumed messages.
 */

import { messageOf } from '../../../../modules/errors.js';
import {
  orAborted,
  orUndefined,
  Sequence,
  sharedAbortController,
  sleepOrAbort,
  systemClock,
  timeOfDay,
} from '../../../../platform/index.js';
import type { FailoverEffect, StandbyStatus } from '../../../core/health/index.js';
import type { Clock } from '../../../ports/index.js';
import type { SubscriptionTopic } from '../arrival.js';
import { CONSUMERS_POLL_MS, FollowerSession, type FollowerStep } from './follower-session.js';
import { RoleWatch } from './role-watch.js';

/** The topic and the two clusters of a `SubscriptionFollower`. */
export interface SubscriptionFollowerOptions {
  readonly topic: SubscriptionTopic;
  /** @internal For the commands that a failure names. */
  readonly topicName?: string;
  /** The cluster on which the consumers run. */
  readonly from: string;
  /** The standby. */
  readonly to: string;
  /** Called when a subscription cannot be prepared for failover, once for each reason. The follower keeps trying. */
  readonly onFailure?: (subscription: string, reason: string) => void;
  /** @internal True for a subscription that only a pattern selects. */
  readonly isByPattern?: (subscription: string) => boolean;
  /** @internal The lines of the patterns that cannot be resolved now. */
  readonly unresolved?: () => readonly FollowedSubscription[];
  /** @internal Why the subscriptions of `from` cannot be listed now. */
  readonly listingFailure?: () => string | undefined;
  /** @internal Called when the active cluster of a subscription has changed. */
  readonly onActive?: (subscription: string, cluster: string) => void;
  /** @internal The entries that each segment of `from` keeps for `to`. Without it, only the repeats are measured. */
  readonly unreplicated?: () => Promise<ReadonlyMap<number, number> | undefined>;
  readonly clock?: Clock;
}

/** The status of one subscription. */
export interface FollowedSubscription extends FailoverEffect, StandbyStatus {
  readonly subscription: string;
  readonly from: string;
  readonly to: string;
  /** An upper bound on the acknowledged messages that would be redelivered after a failover; undefined if unknown. */
  readonly repeats: number | undefined;
  /** The age of that number. */
  readonly ageMs: number | undefined;
  /** @internal True if the standby has passed a message that is unacknowledged on the active cluster. */
  readonly isSkipping?: boolean | undefined;
  /** Why the number is not kept up to date. */
  readonly failure: string | undefined;
}

/** Prepares `failOverSubscription`. While consumers run on one cluster, it stores on a standby how far they are. */
export class SubscriptionFollower {
  private readonly clock: Clock;
  private readonly runs = new Sequence();
  private stopping = sharedAbortController();
  private watches: readonly RoleWatch[] = [];
  private settings = '';
  /** The current failures of each subscription, by the step that has failed. */
  private failures = new Map<string, Map<FollowerStep, string>>();

  constructor(private readonly options: SubscriptionFollowerOptions) {
    this.clock = options.clock ?? systemClock;
  }

  /**
   * Replaces the list of subscriptions. None is followed if the topic is replicated with `startAt: latest`. `active` names the
   * cluster of the consumers until the clusters have stored their roles.
   */
  change(subscriptions: readonly string[], startAt: 'earliest' | 'latest' = 'earliest', active?: string): void {
    const byPattern = subscriptions.filter((name) => this.options.isByPattern?.(name));
    const settings = JSON.stringify([subscriptions, byPattern, startAt, active]);
    if (settings === this.settings) return;
    this.settings = settings;
    this.failures = new Map(subscriptions.map((name) => [name, new Map()]));
    this.stopping.abort();
    this.stopping = sharedAbortController();
    const { signal } = this.stopping;
    const watches = subscriptions.map(
      (name) =>
        new RoleWatch(name, {
          ...this.options,
          clock: this.clock,
          setting: active,
          isByPattern: byPattern.includes(name),
          signal,
        }),
    );
    this.watches = watches;
    if (startAt === 'earliest')
      void this.runs.run(() =>
        Promise.all([
          this.run(watches, signal),
          ...watches.flatMap((one) => [this.tend(one, signal), this.measure(one, signal)]),
        ]),
      );
    else {
      const reason = 'subscriptions need startAt: earliest, so that each cluster has all messages';
      for (const name of subscriptions) this.setFailure(name, 'session', reason);
    }
  }

  async stop(): Promise<void> {
    this.change([]);
    await this.runs.settled();
  }

  /** The subscriptions whose active cluster is `from`, and those with a failure. While no cluster is active, a record is enough. */
  lines(): readonly FollowedSubscription[] {
    const { topic, from, to } = this.options;
    const store = topic.cluster(to)?.failoversFrom(from);
    const lines = this.watches.flatMap((watch): FollowedSubscription | [] => {
      const { subscription, gauge, reverseStop } = watch;
      if (reverseStop !== undefined) {
        const unknown = { repeats: undefined, ageMs: undefined, failure: undefined };
        return { subscription, from: to, to: from, ...unknown, ...reverseStop };
      }
      const record = store?.peek(subscription);
      const [, fault] = [...(this.failures.get(subscription) ?? [])].find(([step]) => step !== 'rule') ?? [];
      const standby = withFault(watch.standby, watch.isOrphaned ? undefined : fault);
      const { failure } = standby;
      if (!this.isActive(watch) && failure === undefined) return [];
      const repeats = record?.evidence === undefined ? undefined : record.repeats;
      const ageMs = record && timeOfDay(this.clock) - record.atMs;
      const surplus = standby.state === 'mirror' ? gauge.surplus : undefined;
      const readFailure = watch.quotaFailure ?? gauge.failure ?? this.options.listingFailure?.();
      return {
        subscription,
        from,
        to,
        repeats,
        ageMs,
        ...standby,
        failure,
        ...gauge.effect,
        ...(surplus && { surplus }),
        ...(readFailure && { readFailure }),
      };
    });
    // In an outage, the subscriptions report the cause themselves.
    const hasFailure = lines.some(({ failure }) => failure !== undefined);
    return hasFailure ? lines : [...lines, ...(this.options.unresolved?.() ?? [])];
  }

  private isActive({ subscription, active }: RoleWatch): boolean {
    const { topic, from, to } = this.options;
    return active === undefined
      ? topic.cluster(to)?.failoversFrom(from).peek(subscription) !== undefined
      : active === from;
  }

  private async measure(watch: RoleWatch, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await orUndefined(() => orAborted(watch.measure(this.isActive(watch)), signal));
      await sleepOrAbort(this.clock, CONSUMERS_POLL_MS, signal);
    }
  }

  private async tend(watch: RoleWatch, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const reason = await orAborted(watch.tend(), signal).catch(messageOf);
      if (signal.aborted) return;
      this.setFailure(watch.subscription, 'roles', reason);
      this.setFailure(watch.subscription, 'rule', watch.standby?.failure);
      await sleepOrAbort(this.clock, CONSUMERS_POLL_MS, signal);
    }
  }

  private async run(watches: readonly RoleWatch[], signal: AbortSignal): Promise<void> {
    const { clock } = this;
    const report = (subscription: string, step: FollowerStep, reason: string | undefined) => {
      if (!signal.aborted) this.setFailure(subscription, step, reason);
    };
    while (watches.length > 0 && !signal.aborted) {
      try {
        await new FollowerSession({ ...this.options, clock, watches, report }).run(signal);
      } catch (error) {
        for (const { subscription } of watches) report(subscription, 'session', messageOf(error));
      }
      await sleepOrAbort(clock, CONSUMERS_POLL_MS, signal);
    }
  }

  private setFailure(subscription: string, step: FollowerStep, reason: string | undefined): void {
    const failures = this.failures.get(subscription);
    if (reason === undefined) {
      failures?.delete(step);
      return;
    }
    const isNew = ![...(failures?.values() ?? [])].includes(reason);
    failures?.set(step, reason);
    if (isNew) this.options.onFailure?.(subscription, reason);
  }
}

/** A standby can wait or stay stopped for long, and must not hide another failure. */
function withFault(standby: RoleWatch['standby'], fault: string | undefined): StandbyStatus & { failure?: string } {
  if (fault === undefined) return standby ?? {};
  if (standby?.state === 'stopped') return { ...standby, failure: `${standby.failure}; ${fault}` };
  return { ...standby, ...(standby?.state === 'waiting' && { advice: undefined }), failure: fault };
}
