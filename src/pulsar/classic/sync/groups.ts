/** Says which clusters share a topic. Others can have an unrelated topic of the same name. */
import type { ClusterView } from './cluster-view.js';

export function areLinked(a: ClusterView, b: ClusterView): boolean {
  return a.sendsTo(b) || b.sendsTo(a);
}

/**
 * The clusters that share a subscription with `view`. One that was never read may do so. A stored role holds two clusters together
 * while their replication is switched off, unless the topic is now replicated without the active one.
 */
export function groupOf(view: ClusterView, name: string, all: readonly ClusterView[]): readonly ClusterView[] {
  const hasLink = (one: ClusterView) => all.some((other) => areLinked(one, other));
  const follows = (a: ClusterView, b: ClusterView) =>
    a.of(name).role?.active === b.cluster && (hasLink(b) || !hasLink(a));
  const belongTogether = (a: ClusterView, b: ClusterView) =>
    !a.partitions || !b.partitions || areLinked(a, b) || follows(a, b) || follows(b, a);
  const group = new Set([view]);
  for (const one of group) for (const other of all) if (belongTogether(one, other)) group.add(other);
  return all.filter((one) => group.has(one));
}
