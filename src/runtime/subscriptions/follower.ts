/**
 * Prepares the failover of subscriptions from one cluster to a standby. While consumers are connected, it stores on the standby
 * how far they are. It also advances the standby's own subscription, so that the standby can delete consumed messages.
 */
import { messageOf } from '../../core/errors.js';
import { Sequence, sharedAbortController, sleepOrAbort, systemClock } from '../../platform/index.js';
import type { Clock } from '../../ports/index.js';
import type { SubscriptionTopic } from './arrival.js';
import { CONSUMERS_POLL_MS, FollowerSession, type FollowerStep } from './follower-session.js';

/** The topic and the two clusters of a `SubscriptionFollower`. */
export interface SubscriptionFollowerOptions {
  readonly topic: SubscriptionTopic;
  /** The cluster on which the consumers run. */
  readonly from: string;
  /** The standby. */
  readonly to: string;
  /** Called when a subscription cannot be prepared for failover, once for each reason. The follower keeps trying. */
  readonly onFailure?: (subscription: string, reason: string) => void;
  readonly clock?: Clock;
}

/** The status of one subscription. */
export interface FollowedSubscription {
  readonly subscription: string;
  readonly from: string;
  readonly to: string;
  /** An upper bound on the acknowledged messages that would come again after a failover; undefined if unknown. */
  readonly repeats: number | undefined;
  /** The age of that number. */
  readonly ageMs: number | undefined;
  /** Why the number is not kept up to date. */
  readonly failure: string | undefined;
}

/** Prepares `failOverSubscription`. While consumers run on one cluster, it stores on a standby how far they are. */
export class SubscriptionFollower {
  private readonly clock: Clock;
  private readonly runs = new Sequence();
  private stopping = sharedAbortController();
  private subscriptions: readonly string[] = [];
  private startAt = 'earliest';
  /** The current failures of each subscription, by the step that has failed. */
  private failures = new Map<string, Map<FollowerStep, string>>();

  constructor(private readonly options: SubscriptionFollowerOptions) {
    this.clock = options.clock ?? systemClock;
  }

  /** Replaces the list of subscriptions. None is followed if the topic is replicated with `startAt: latest`. */
  change(subscriptions: readonly string[], startAt: 'earliest' | 'latest' = 'earliest'): void {
    if (JSON.stringify([subscriptions, startAt]) === JSON.stringify([this.subscriptions, this.startAt])) return;
    this.subscriptions = subscriptions;
    this.startAt = startAt;
    this.failures = new Map(subscriptions.map((name) => [name, new Map()]));
    this.stopping.abort();
    this.stopping = sharedAbortController();
    const { signal } = this.stopping;
    if (startAt === 'earliest') void this.runs.run(() => this.run(subscriptions, signal));
    else {
      const reason = 'subscriptions need startAt: earliest, so that each cluster has all messages';
      for (const name of subscriptions) this.setFailure(name, 'session', reason);
    }
  }

  async stop(): Promise<void> {
    this.change([]);
    await this.runs.settled();
  }

  /** The subscriptions that have a record or a failure. */
  lines(): readonly FollowedSubscription[] {
    const { topic, from, to } = this.options;
    const store = topic.cluster(to)?.failoversFrom(from);
    return this.subscriptions.flatMap((subscription) => {
      const record = store?.peek(subscription);
      const [failure] = this.failures.get(subscription)?.values() ?? [];
      if (record === undefined && failure === undefined) return [];
      const repeats = record?.evidence === undefined ? undefined : record.repeats;
      const ageMs = record && (this.clock.timeOfDay?.() ?? this.clock.now()) - record.atMs;
      return { subscription, from, to, repeats, ageMs, failure };
    });
  }

  private async run(subscriptions: readonly string[], signal: AbortSignal): Promise<void> {
    const { clock } = this;
    const report = (subscription: string, step: FollowerStep, reason: string | undefined) => {
      if (!signal.aborted) this.setFailure(subscription, step, reason);
    };
    while (subscriptions.length > 0 && !signal.aborted) {
      try {
        await new FollowerSession({ ...this.options, clock, subscriptions, report }).run(signal);
      } catch (error) {
        for (const name of subscriptions) report(name, 'session', messageOf(error));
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
