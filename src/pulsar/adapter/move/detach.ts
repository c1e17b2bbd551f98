/**
 * Frees the destination of a finished move from our subscriptions. They keep every later message, so with a backlog quota they
 * would block the producers as soon as isthmus or the source is gone.
 */
import { messageOf } from '../../../modules/errors.js';
import { pollUntil, RETRY, retry, sharedAbortController, systemClock } from '../../../platform/index.js';
import type { AuditedCluster } from '../connection/index.js';
import { directionNames, keeperOf, type NamedDirection, topicRequests } from '../topic/index.js';

/** How long the running processes get to release the pin, in milliseconds. */
const RELEASE_MS = 20_000;

/** Returns a warning if a subscription stays. */
export async function detach(
  { move, to, subscriptionPrefix }: { move: NamedDirection; to: AuditedCluster; subscriptionPrefix: string },
  topic: string,
): Promise<readonly string[]> {
  const pin = directionNames(subscriptionPrefix, move).pinSubscription;
  let left = [pin, keeperOf(subscriptionPrefix, move)];
  const ours = left;
  const isReleased = async () => {
    const all = await to.admin.subscriptions(topic);
    if (all.type !== 'ok') return false;
    left = ours.filter((name) => all.value.has(name));
    return !left.includes(pin);
  };
  try {
    // A process first stores that it has nothing to read back. Without that, its successor would need the pin again.
    await pollUntil(systemClock, isReleased, {
      intervalMs: 250,
      timeoutMs: RELEASE_MS,
      signal: sharedAbortController().signal,
    });
    for (const name of left)
      await retry(() => topicRequests(to.admin, topic).deleteSubscription(name, []), RETRY.command);
    return [];
  } catch (error) {
    return [
      `the destination may still have ${left.join(' and ')}, which keeps all new messages: ${messageOf(error)}. Keep isthmus run and the source running, and repeat the cut-over`,
    ];
  }
}
