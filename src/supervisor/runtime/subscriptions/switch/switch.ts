/** The planned switch: lets the stopped consumers of a subscription continue on another cluster. */

import type { Codecs } from '../../../../modules/entry/index.js';
import { IsthmusError, show } from '../../../../modules/errors.js';
import { isReplaced } from '../../../../modules/layout/index.js';
import { allEnded, systemClock, withSignals } from '../../../../platform/index.js';
import { isAccountedFor, mayHaveDeletedUnread, mayLackUpToMs, maySwitch } from '../../../core/subscriptions/index.js';
import type { Clock, FailoverRecord } from '../../../ports/index.js';
import { clusterOf, type SubscriptionTopic, waitForArrivals } from '../arrival.js';
import { eachOnce, withAttempts, withLock } from '../attempts.js';
import { layoutOf } from '../layout.js';
import { declareMirror, loadRoles, readConsumerReport, traceOf } from '../stored-roles.js';
import { type PlannedTransfer, planCountedTransfer } from './transfer.js';

/** The options of `switchSubscription`. */
export interface SwitchOptions {
  readonly topic: SubscriptionTopic;
  readonly subscription: string;
  /** The cluster on which the consumers have stopped. */
  readonly from: string;
  /** The cluster on which they will continue. */
  readonly to: string;
  readonly codecs: Codecs;
  /** @internal True if only a pattern selects the subscription. */
  readonly isByPattern?: boolean | undefined;
  /** @internal The setting `active`. */
  readonly active?: string | undefined;
  /** If true, nothing is changed. */
  readonly isDryRun?: boolean;
  /** If true, the switch is applied even if consumers will miss messages. */
  readonly isForced?: boolean;
  /**
   * Asked before that many messages are acknowledged without evidence that the application has processed them, for example because
   * the clusters may be swapped. Default: the answer is `isForced`.
   */
  readonly confirm?: (messages: number) => Promise<boolean>;
  /** Called with a sentence for operators when the switch takes more than a moment, once for each reason. */
  readonly onWaiting?: (reason: string) => void;
  /** @internal See `ArrivalOptions.stalledAfterMs`. */
  readonly stalledAfterMs?: number;
  readonly clock?: Clock;
  /** Ends the switch. Without it, the switch waits for replication as long as that takes. */
  readonly signal?: AbortSignal;
}

/** What `switchSubscription` has acknowledged on the other cluster, or would acknowledge. */
export interface SwitchResult extends Omit<PlannedTransfer, 'apply'> {
  /** False after a dry run, if it was not forced although `notDelivered` is above 0, or if it was not confirmed. Nothing was changed then. */
  readonly isApplied: boolean;
  /** The number of messages that need `confirm`. Absent if there are none. */
  readonly withoutEvidence?: number;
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
  const { isDryRun, isForced = false, confirm = async () => isForced } = options;
  if (options.from === options.to) {
    throw new IsthmusError('invalidArgument', `from and to are both ${show(options.to)}: two clusters are needed`);
  }
  const result = await pass(options, false);
  if (result.withoutEvidence === undefined || isDryRun || (result.notDelivered > 0 && !isForced)) return result;
  // No subscription is locked while the operator thinks.
  return (await confirm(result.withoutEvidence)) ? pass(options, true) : result;
}

function pass(options: SwitchOptions, isConfirmed: boolean): Promise<SwitchResult> {
  const { topic, subscription, clock = systemClock, signal: given, onWaiting } = options;
  const clusters = [clusterOf(topic, options.from), clusterOf(topic, options.to)];
  let step = 'locking the subscription';
  const onStep = (text: string) => {
    step = text;
  };
  const report = async (signal: AbortSignal): Promise<never> => {
    for (const say = eachOnce(onWaiting); ; say(step)) await clock.sleep(REPORT_MS, signal);
  };
  return withSignals(given === undefined ? [] : [given], async (signal) => {
    report(signal).catch(() => undefined);
    const repeated = <T>(task: () => Promise<T>) => withAttempts(task, { clock, signal }, onStep);
    const traces = await repeated(() => Promise.all(clusters.map((one) => traceOf(one, subscription))));
    const facts = { isConfirmed, hadConsumers: traces[0]?.hadConsumers === true };
    const hideLocks = () => allEnded(traces.map(({ hideLock }) => hideLock()));
    const result = await repeated(() => attempt({ ...options, clock, signal, onWaiting: onStep }, facts)).catch(
      async (error: unknown) => {
        await hideLocks().catch(() => undefined);
        throw error;
      },
    );
    if (!result.isApplied) await repeated(hideLocks);
    return result;
  });
}

async function attempt(
  options: SwitchOptions & Required<Pick<SwitchOptions, 'clock' | 'signal' | 'onWaiting'>>,
  { isConfirmed, hadConsumers }: Record<'isConfirmed' | 'hadConsumers', boolean>,
): Promise<SwitchResult> {
  const { topic, subscription, codecs, isDryRun = false, isForced = false, onWaiting, signal } = options;
  const source = clusterOf(topic, options.from);
  const destination = clusterOf(topic, options.to);
  const before = await layoutOf(source);
  return withLock(source, subscription, (from) =>
    withLock(destination, subscription, async (to) => {
      const failover = (await source.failoversFrom(to.cluster).load()).get(subscription);
      const lackingUpToMs = mayLackUpToMs(await loadRoles([source, destination], subscription), to.cluster, failover);
      const { apply, messages, ...planned } = await planCountedTransfer({
        from,
        to,
        codecs,
        signal,
        mayLackUpToMs: lackingUpToMs,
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
      const roles = await loadRoles([source, destination], subscription);
      const old = await readConsumerReport(source, subscription, { isConnected: false, hadConsumers });
      // A trace on the destination does not count, because a switch that was killed leaves one.
      const next = await readConsumerReport(destination, subscription, { isConnected: false, hadConsumers: false });
      // A host without roles promises that only consumers acknowledge.
      const isTrusted = (source.roles === undefined || destination.roles === undefined) && isAccountedFor(old, next);
      const settings = { setting: options.active, isByPattern: options.isByPattern === true };
      const isInDoubt = messages > 0 && !isTrusted && !maySwitch(roles, old, next, settings);
      const counts = { ...planned, ...(isInDoubt && { withoutEvidence: messages }) };
      if (isDryRun || (counts.notDelivered > 0 && !isForced) || (isInDoubt && !isConfirmed))
        return { ...counts, isApplied: false };
      onWaiting(`acknowledging on ${to.cluster}`);
      // The failover records describe consumers that have stopped. A follower starts again when it finds its record removed.
      await source.failoversFrom(to.cluster).write(subscription, recordOfLack(planned.unproven, lackingUpToMs));
      await destination.failoversFrom(from.cluster).write(subscription, undefined);
      await apply();
      await declareMirror({ subscription, active: destination, mirror: source, clock: options.clock });
      return { ...counts, isApplied: true };
    }),
  );
}

/** The source of the switch becomes a mirror, which still lacks the messages that the switch has left. */
function recordOfLack(lacking: number, lackingUpToMs: number | undefined): FailoverRecord | undefined {
  return lacking === 0 || lackingUpToMs === undefined ? undefined : { atMs: lackingUpToMs, lacking, lackingUpToMs };
}
