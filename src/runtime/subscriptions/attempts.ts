/** Runs the steps of an operator's command with a locked subscription, and repeats them after a passing failure. */
import { IsthmusError, messageOf } from '../../core/errors.js';
import type { Clock, LockedSubscription, SubscriptionCluster } from '../../ports/index.js';

const RETRY_MS = 500;
/** Consumers that were just stopped can hold the subscription for a moment. Other refusals do not pass by themselves. */
const REFUSED_MS = 2_000;
/** Enough for a broker to load a segment again, or for a follower to finish a move. */
const FAILED_MS = 30_000;

/** Repeats a task that is safe to repeat. An `IsthmusError` is a refusal, and any other error a failure of a cluster. */
export async function withAttempts<T>(
  task: () => Promise<T>,
  { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal },
  onRetry: (reason: string) => void,
): Promise<T> {
  for (let failedAtMs: number | undefined; ; ) {
    try {
      return await task();
    } catch (error) {
      signal.throwIfAborted();
      const isRefusal = error instanceof IsthmusError;
      failedAtMs ??= clock.now();
      if (clock.now() - failedAtMs >= (isRefusal ? REFUSED_MS : FAILED_MS)) throw error;
      if (!isRefusal) onRetry(`trying again: ${messageOf(error)}`);
    }
    await clock.sleep(RETRY_MS, signal);
  }
}

/** Locks a subscription while a task runs. */
export async function withLock<T>(
  cluster: SubscriptionCluster,
  subscription: string,
  task: (locked: LockedSubscription) => Promise<T>,
): Promise<T> {
  const locked = await cluster.lock(subscription);
  try {
    await locked.ends();
    return await task(locked);
  } finally {
    await locked.close();
  }
}
