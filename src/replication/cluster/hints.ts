/** Follows the hints of a store that has `watch`. */
import type { ClusterClock } from './clock.js';
import type { ClusterStore } from './store.js';

/** Resolves when the replication has ended, and the store has been told so. It never rejects. */
export async function followHints(
  store: Pick<ClusterStore<unknown>, 'watch'>,
  clock: ClusterClock,
  onHint: (topic: string) => void,
): Promise<void> {
  if (store.watch === undefined) return;
  const watch = store.watch.bind(store);
  let unwatch: (() => void) | undefined;
  const subscribe = (): void => {
    unwatch = watch((topic) => {
      if (!clock.isOver) onHint(topic);
    });
  };
  clock.start(() => clock.insist('watch', subscribe));
  await Promise.allSettled([clock.done]);
  // After the end, a failure has no listener, and a further hint has no effect.
  await Promise.allSettled([Promise.try(() => void unwatch?.())]);
}
