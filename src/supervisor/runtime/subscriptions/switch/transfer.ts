/** Transfers a subscription's acknowledgements to another cluster, so that its consumers can resume there without loss. */

import { type Codecs, hasReached, parseEntry } from '../../../../modules/entry/index.js';
import { IsthmusError } from '../../../../modules/errors.js';
import { type Arrivals, TransferPlan, Unacknowledged } from '../../../core/subscriptions/index.js';
import type { DeliveredEntry, LockedSubscription } from '../../../ports/index.js';
import { applyPlan } from '../apply-plan.js';

/** The options of `planTransfer`. */
export interface TransferOptions {
  readonly from: LockedSubscription;
  readonly to: LockedSubscription;
  /**
   * Waits until the given cluster has caught up with everything that the other clusters held at the time of the call. Returns the
   * positions of entries that replication skipped, keyed by source cluster. These entries will never arrive.
   */
  readonly arrived: (cluster: string) => Promise<Arrivals>;
  readonly codecs: Codecs;
  /**
   * Called after the backlog on `from` was read. If it returns true, nothing is acknowledged, because a message that is missing
   * in that backlog may be unread. Default: false.
   */
  readonly mayHaveDeletedUnread?: () => Promise<boolean>;
  /** The subscription on `from` may have lacked the messages that were published up to this time, so they stay. @internal */
  readonly mayLackUpToMs?: number | undefined;
  /** True if `to` is the destination of a move from `from`. */
  readonly isMove?: boolean;
  /** See `SubscriptionCluster.storedRanges`, for the cluster of `to`. Default: no limit. */
  readonly storedRanges?: number | undefined;
  /** Called before the backlog on a cluster is read. */
  readonly onReading?: (cluster: string) => void;
  /** Ends a read of a backlog. */
  readonly signal?: AbortSignal;
}

/** The counts of what a transfer acknowledges on the other cluster, and of what remains to be delivered there. */
export interface SubscriptionTransfer {
  /** Number of entries that are acknowledged on cluster `from`, but that cluster `to` would redeliver without the transfer. */
  readonly acknowledged: number;
  /** Number of batches in which the subscription transfer acknowledges only some of the messages. */
  readonly divided: number;
  /** Number of messages that cluster `to` will deliver after the transfer. */
  readonly remaining: number;
  /**
   * Number of messages that consumers have not processed on their old cluster, and will not get on the new one. There, the
   * messages are already acknowledged, or were deleted, or never arrived.
   */
  readonly notDelivered: number;
  /** Applies the transfer by acknowledging consumed messages on the target cluster. If interrupted, plan a new transfer. */
  apply(): Promise<void>;
}

/** The result of `planTransfer`: what the transfer of a subscription would acknowledge. */
export interface PlannedTransfer extends SubscriptionTransfer {
  /** Number of the remaining messages that stay for lack of evidence. Consumers may have processed them already. */
  readonly unproven: number;
  /** Number of ranges of acknowledgements that exceed `storedRanges` in one segment. Absent if there are none. */
  readonly unstoredRanges?: number;
}

/** Plans a subscription transfer without applying it. Rejects with `invalidOperation` if `from` does not replicate to `to`. */
export async function planTransfer(options: TransferOptions): Promise<PlannedTransfer> {
  const { messages: _, ...transfer } = await planCountedTransfer(options);
  return transfer;
}

/** Also returns the number of messages that the transfer acknowledges. */
export async function planCountedTransfer(
  options: TransferOptions,
): Promise<PlannedTransfer & { readonly messages: number }> {
  const { from, to, arrived, codecs, mayLackUpToMs, onReading, signal } = options;
  // Freeze acknowledgements on the consumers' old cluster: the first call on a `LockedSubscription` takes the lock. Then wait
  // until the target cluster has caught up with the old cluster.
  await from.ends();
  if (!(await arrived(to.cluster)).has(from.cluster)) {
    throw new IsthmusError('invalidOperation', `nothing is replicated from ${from.cluster} to ${to.cluster}`);
  }
  // Limit the transfer to entries that the target cluster has now. A newer entry may not have been replicated to the consumers'
  // old cluster yet. It would then be missing from that cluster's backlog, and be mistaken for consumed.
  const ends = await to.ends();
  const unacknowledged = new Unacknowledged(from.cluster, await arrived(from.cluster), codecs, options.isMove);
  onReading?.(from.cluster);
  await from.read((_, entry) => unacknowledged.add(entry), { signal });
  const mayHaveDeletedUnread = (await options.mayHaveDeletedUnread?.()) ?? false;
  const isUnproven = ({ bytes }: DeliveredEntry) =>
    mayHaveDeletedUnread || (mayLackUpToMs !== undefined && parseEntry(bytes).metadata.publishTimeMs <= mayLackUpToMs);
  await arrived(to.cluster);
  const plan = new TransferPlan();
  onReading?.(to.cluster);
  await to.read(
    (segmentId, entry) => {
      const needed = unacknowledged.needed(entry, to.cluster, segmentId);
      const isNew = !hasReached(ends.get(segmentId), entry.position);
      plan
        .of(segmentId)
        .addDelivered(entry, isNew || needed === 'all' ? 'all' : isUnproven(entry) ? 'unproven' : needed);
    },
    { signal },
  );
  const ranges = Math.max(0, ...Array.from(plan.segments.values(), (one) => one.ranges));
  const unstoredRanges = ranges - (options.storedRanges ?? ranges);
  const counts = {
    ...plan.counts,
    notDelivered: unacknowledged.notFound,
    ...(unstoredRanges > 0 && { unstoredRanges }),
  };
  return { ...counts, messages: plan.messages, apply: () => applyPlan(to, plan) };
}
