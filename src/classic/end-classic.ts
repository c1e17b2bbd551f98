/** Removes what the audit and the follower have left on a classic topic, as far as the settings no longer ask for it. */
import { endSubscription, type MirrorStep } from './end-mirrors.js';
import type { ClassicEnding, Clusters } from './end-remains.js';
import { directionOfKeeper } from './topics/index.js';

export type ClassicEndStep =
  | MirrorStep
  | (Readonly<Record<'from' | 'to' | 'cluster', string>> & { readonly type: 'auditRemoved' | 'auditKept' });

/** Yields each step when it is done. */
export async function* endClassic(
  clusters: Clusters,
  ending: ClassicEnding,
): AsyncGenerator<ClassicEndStep, void, undefined> {
  const { topic, settings, lost, isDryRun, isNamed } = ending;
  const kept = new Set<string>();
  // A running audit creates its subscriptions again for as long as the source has one, so those of the sources go first.
  for (const side of ['from', 'to'] as const) {
    for (const [cluster, { ports, facts }] of clusters) {
      for (const keeper of facts.keepers.keys()) {
        const direction = directionOfKeeper(cluster, keeper);
        if (direction?.[side] !== cluster || !isNamed(direction)) continue;
        const isSwitchedOff = clusters.get(direction.from)?.facts.cursors.has(direction.to) === false;
        if (settings.audit && !isSwitchedOff && direction.from !== lost && direction.to !== lost) {
          const key = JSON.stringify([direction.from, direction.to]);
          if (!kept.has(key)) yield { type: 'auditKept', cluster, ...direction };
          kept.add(key);
          continue;
        }
        if (!isDryRun) {
          // A repeated call finds the record only by this subscription.
          if (side === 'to') await ports.auditStore(topic, direction.from).save(undefined);
          await ports.release(topic, keeper, facts);
        }
        yield { type: 'auditRemoved', cluster, ...direction };
      }
    }
  }
  const names = new Set([...clusters.values()].flatMap(({ subscriptions }) => [...subscriptions.keys()]));
  for (const name of [...names].sort()) yield* endSubscription(clusters, name, ending);
}
