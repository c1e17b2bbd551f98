/**
 * Works out in which directions Pulsar should replicate a classic topic. A broker deletes the cursor of a replicator that is
 * switched off, so the cursors alone would make a failure look like a one-way setup.
 */

/** What one cluster shows of a topic. Each list has names of clusters. */
export type TopicSigns =
  | { readonly type: 'unread'; readonly reason: string }
  /** The cluster lacks the topic, or does not serve its namespace. */
  | { readonly type: 'absent' }
  | {
      readonly type: 'present';
      /** The destinations for which a partition has a cursor of the replicator. */
      readonly cursors: readonly string[];
      /** The destinations and the sources for which it has a subscription of the audit. */
      readonly auditedTo: readonly string[];
      readonly auditedFrom: readonly string[];
      /** The clusters of its replication policy, if that was read. */
      readonly policy?: readonly string[] | undefined;
      /** True if the setting `active` names it. */
      readonly isActive?: boolean;
      /** Where the messages that were read there have been published. */
      readonly origins?: readonly string[] | undefined;
    };

/** Why a direction without a replicator is expected. */
export type DirectionSign = 'policy' | 'audit' | 'copies';

type DirectionState =
  | { readonly type: 'replicated' }
  | { readonly type: 'stopped'; readonly sign: DirectionSign; readonly reason: string }
  | { readonly type: 'notApplicable' | 'notChecked'; readonly reason: string };

export type ExpectedDirection = { readonly from: string; readonly to: string } & DirectionState;

/** Returns each pair of the configured clusters, and each replicator to a cluster that is not among them. */
export function expectedDirections(clusters: ReadonlyMap<string, TopicSigns>): readonly ExpectedDirection[] {
  return [...clusters].flatMap(([from, source]) => {
    const others = [...clusters.keys()].filter((to) => to !== from);
    const destinations = new Set([...others, ...(source.type === 'present' ? source.cursors : [])]);
    return Array.from(destinations, (to) => ({ from, to, ...stateOf(from, source, to, clusters.get(to)) }));
  });
}

function stateOf(from: string, source: TopicSigns, to: string, destination: TopicSigns | undefined): DirectionState {
  const notChecked = (reason: string) => ({ type: 'notChecked', reason }) as const;
  const stopped = (sign: DirectionSign, why: string) =>
    ({ type: 'stopped', sign, reason: `${from} has no replicator to ${to}, although ${why}` }) as const;
  if (source.type === 'unread') return notChecked(`${from} cannot be read: ${source.reason}`);
  if (source.type === 'absent') return { type: 'notApplicable', reason: `${from} does not have the topic` };
  if (from === to) return notChecked(`${from} replicates to its own name: give each cluster its name in Pulsar`);
  if (destination === undefined) return notChecked(`the configuration has no cluster with the name ${to}`);
  if (source.cursors.includes(to)) return { type: 'replicated' };
  const there = destination.type === 'present' ? destination : undefined;
  // Under swapped names, the policy lists the source itself as `to`.
  if (source.policy?.includes(to) && !source.cursors.includes(from))
    return stopped('policy', 'its policy lists that cluster');
  if (source.auditedTo.includes(to) || there?.auditedFrom.includes(from))
    return stopped('audit', 'the audit has seen one');
  if (there?.origins?.includes(from)) return stopped('copies', `${to} has copies from it`);
  if (destination.type === 'unread') return notChecked(`${to} cannot be read: ${destination.reason}`);
  // That is all that shows of a stopped direction once the destination has deleted its copies. The destination of a one-way
  // setup can look the same, so only the configuration tells them apart.
  const isOnlyWriter = source.origins?.includes(from) && !source.origins.includes(to) && there?.origins?.length === 0;
  if (source.isActive && isOnlyWriter && there.cursors.includes(from))
    return notChecked(`only the active cluster ${from} has messages, and it has no replicator to ${to}`);
  return { type: 'notApplicable', reason: `${from} does not replicate the topic to ${to}` };
}
