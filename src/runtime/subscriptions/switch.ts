/** The planned switch: lets the stopped consumers of a subscription continue on another cluster. */
import type { Codecs } from '../../core/entry/index.js';
import { IsthmusError, show } from '../../core/errors.js';
import { isReplaced } from '../../core/replication/index.js';
import { mayHaveDeletedUnread } from '../../core/subscriptions/index.js';
import { systemClock, withSignals } from '../../platform/index.js';
import type { Clock } from '../../ports/index.js';
import { clusterOf, type SubscriptionTopic, waitForArrivals } from './arrival.js';
import { eachOnce, withAttempts, withLock } from './attempts.js';
import { layoutOf } from './layout.js';
import { type PlannedTransfer, planTransfer } from './transfer.js';

/** The options of `switchSubscription`. */
export interface SwitchOptions {
  readonly topic: SubscriptionTopic;
  readonly subscription: string;
  /** The cluster on which the consumers have stopped. */
  readonly from: string;
  /** The cluster on which they will continue. */
  readonly to: string;
  readonly codecs: Codecs;
  /** If true, nothing is changed. */
  readonly isDryRun?: boolean;
  /** If true, the switch is applied even if consumers will miss messages. */
  readonly isForced?: boolean;
  /** Called with a sentence for operators when the switch takes more than a moment, once for each reason. */
  readonly onWaiting?: (reason: string) => void;
  readonly clock?: Clock;
  /** Ends the switch. Without it, the switch waits for replication as long as that takes. */
  readonly signal?: AbortSignal;
}

/** What `switchSubscription` has acknowledged on the other cluster, or would acknowledge. */
export interface SwitchResult extends Omit<PlannedTransfer, 'apply'> {
  /** False after a dry run, and if the switch was not forced although `notDelivered` is above 0. Nothing was changed then. */
  readonly isApplied: boolean;
}

const REPORT_MS = 2_000;

/**
 * Acknowledges on `to` the messages that are acknowledged on `from`. If it rejects, a part of them may be acknowledged, and
 * another call completes the switch.
 *
 * @example
 * ```ts
 * const options = { topic: subscriptionTopic, subscription: 'billing', from: 'east', to: 'west', codecs };
 * const { isApplied, remaining } = await switchSubscription(options);
 * ```
 */
export async function switchSubscription(options: SwitchOptions): Promise<SwitchResult> {
  const { clock = systemClock, signal: given, onWaiting } = options;
  if (options.from === options.to) {
    throw new IsthmusError('invalidArgument', `from and to are both ${show(options.to)}: two clusters are needed`);
  }
  let step = 'locking the subscription';
  const onStep = (text: string) => {
    step = text;
  };
  const report = async (signal: AbortSignal): Promise<never> => {
    for (const say = eachOnce(onWaiting); ; say(step)) await clock.sleep(REPORT_MS, signal);
  };
  return withSignals(given === undefined ? [] : [given], (signal) => {
    report(signal).catch(() => undefined);
    return withAttempts(() => attempt({ ...options, clock, signal, onWaiting: onStep }), { clock, signal }, onStep);
  });
}

async function attempt(
  options: SwitchOptions & Required<Pick<SwitchOptions, 'clock' | 'signal' | 'onWaiting'>>,
): Promise<SwitchResult> {
  const { topic, subscription, codecs, isDryRun = false, isForced = false, onWaiting, signal } = options;
  const [source, destination] = [clusterOf(topic, options.from), clusterOf(topic, options.to)];
  const before = await layoutOf(source);
  return withLock(source, subscription, (from) =>
    withLock(destination, subscription, async (to) => {
      const { apply, ...counts } = await planTransfer({
        from,
        to,
        codecs,
        signal,
        storedRanges: await destination.storedRanges?.(),
        arrived: (cluster) =>
          waitForArrivals(cluster, { ...options, judged: cluster === options.from ? options.to : undefined }),
        async mayHaveDeletedUnread() {
          const layout = await layoutOf(source);
          // The backlog of the new topic lacks all messages of the old one, so they would count as processed.
          if (isReplaced(before, layout)) throw new Error(`the topic on ${from.cluster} was created again meanwhile`);
          return mayHaveDeletedUnread(layout, await source.observe(subscription));
        },
        onReading: (cluster) => onWaiting(`reading the backlog of ${subscription} on ${cluster}`),
      });
      if (isDryRun || (counts.notDelivered > 0 && !isForced)) return { ...counts, isApplied: false };
      onWaiting(`acknowledging on ${to.cluster}`);
      // The failover records describe consumers that have stopped. A follower starts again when it finds its record removed.
      await source.failoversFrom(to.cluster).write(subscription, undefined);
      await destination.failoversFrom(from.cluster).write(subscription, undefined);
      await apply();
      return { ...counts, isApplied: true };
    }),
  );
}
