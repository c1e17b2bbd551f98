/** Removes what the audit and the follower have left on a classic topic, as far as the settings no longer ask for it. */
import type { ClassicTopicSettings } from '../core/selection/index.js';
import type { ClassicSubscription } from './decide/index.js';
import type { FollowedTopic, ReplicatedTopics, Replication } from './ports/index.js';
import { removeMirrors } from './sync/index.js';
import { directionOfKeeper } from './topics/index.js';

/** A topic on one cluster that has answered. */
export interface ClassicRemains {
  readonly ports: ReplicatedTopics;
  readonly followed: FollowedTopic;
  readonly facts: Replication;
  /** The subscriptions that isthmus has created as mirrors. */
  readonly mirrors: readonly { readonly name: string; readonly active: string; readonly shown: ClassicSubscription }[];
}

export interface ClassicEnding {
  readonly topic: string;
  readonly settings: ClassicTopicSettings;
  readonly lost: string | undefined;
  readonly isDryRun: boolean;
  isNamed(direction: { readonly from: string; readonly to: string }): boolean;
  confirm(question: string): Promise<boolean>;
}

export type ClassicEndStep = { readonly from: string; readonly to: string; readonly cluster: string } & (
  | { readonly type: 'auditRemoved' }
  | { readonly type: 'mirrorRemoved'; readonly subscription: string }
  | {
      readonly type: 'mirrorKept';
      readonly subscription: string;
      readonly reason: 'used' | 'activeMissing' | 'unconfirmed';
    }
);

/** Undefined if the cluster lacks the topic. */
export async function classicRemains(
  topic: string,
  ports: ReplicatedTopics,
  followed: FollowedTopic,
): Promise<ClassicRemains | undefined> {
  const facts = await ports.replication(topic);
  if (facts === undefined) return undefined;
  const mirrors = [...((await followed.subscriptions()) ?? [])].flatMap(([name, shown]) => {
    const role = [...shown.values()].find((partition) => partition.role?.isCreated)?.role;
    return role === undefined ? [] : { name, active: role.active, shown };
  });
  return { ports, followed, facts, mirrors };
}

/** Yields each step when it is done. */
export async function* endClassic(
  clusters: ReadonlyMap<string, ClassicRemains>,
  ending: ClassicEnding,
): AsyncGenerator<ClassicEndStep, void, undefined> {
  const { topic, settings, lost, isDryRun, isNamed } = ending;
  // A running audit creates its subscriptions again for as long as the source has one, so those of the sources go first.
  for (const side of ['from', 'to'] as const) {
    for (const [cluster, { ports, facts }] of clusters) {
      for (const keeper of facts.keepers.keys()) {
        const direction = directionOfKeeper(cluster, keeper);
        if (direction?.[side] !== cluster || !isNamed(direction)) continue;
        const isSwitchedOff = clusters.get(direction.from)?.facts.cursors.has(direction.to) === false;
        if (settings.audit && !isSwitchedOff && direction.from !== lost && direction.to !== lost) continue;
        if (!isDryRun) {
          await ports.release(topic, keeper, facts);
          if (side === 'to') await ports.auditStore(topic, direction.from).save(undefined);
        }
        yield { type: 'auditRemoved', cluster, ...direction };
      }
    }
  }
  for (const [cluster, { followed, mirrors }] of clusters) {
    for (const mirror of mirrors) {
      const place = { from: mirror.active, to: cluster, cluster, subscription: mirror.name };
      if (!isNamed(place) || settings.subscriptions?.includes(mirror.name)) continue;
      // Without its active cluster, a mirror has the only backlog that is left.
      const reason = clusters.has(mirror.active) ? await removeMirror(followed, mirror, ending) : 'activeMissing';
      yield reason === undefined ? { type: 'mirrorRemoved', ...place } : { type: 'mirrorKept', reason, ...place };
    }
  }
}

/** Returns why the mirror stays. */
async function removeMirror(
  followed: FollowedTopic,
  { name, shown }: ClassicRemains['mirrors'][number],
  { topic, isDryRun, confirm }: ClassicEnding,
): Promise<'used' | 'unconfirmed' | undefined> {
  const removes = async (isDryRun: boolean) =>
    (await removeMirrors(followed, { isKept: (one) => one !== name, isDryRun })).length > 0;
  if (!(await removes(true))) return 'used';
  if (isDryRun) return undefined;
  // The counters that would show a consumer begin anew when a broker loads the topic, and that begins a ledger.
  const partitions = await followed.partitions();
  const isSure = [...shown].every(([id, { role }]) => role?.mirror?.newestLedger === partitions.get(id)?.newestLedger);
  const question = `${followed.cluster} no longer shows whether consumers have used ${name} of ${topic}. Remove that subscription and its backlog?`;
  if (!isSure && !(await confirm(question))) return 'unconfirmed';
  return (await removes(false)) ? undefined : 'used';
}
