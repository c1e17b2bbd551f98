import { allEnded } from '../../../platform/index.js';
import type { TransferPlan } from '../../core/subscriptions/index.js';
import type { LockedSubscription } from '../../ports/index.js';

/** Sends the acknowledgements of all segments. No call is in flight when it rejects. */
export async function applyPlan(
  to: Pick<LockedSubscription, 'acknowledge' | 'cover'>,
  plan: TransferPlan,
): Promise<void> {
  await to.cover?.();
  const calls = Array.from(plan.segments, async ([segmentId, one]) => {
    for (const acknowledgement of one.acknowledgements()) await to.acknowledge(segmentId, acknowledgement);
  });
  await allEnded(calls);
}
