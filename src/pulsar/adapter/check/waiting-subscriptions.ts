/** Names the subscriptions that exist on a standby, and that isthmus will not sync until a command makes them mirrors. */
import { placeText } from '../../../supervisor/core/health/index.js';
import type { PlacedFinding } from '../../../supervisor/ports/index.js';
import { destinationsOf, type Site } from '../classic/index.js';

interface Existing {
  readonly topic: string;
  readonly subscription: string;
  /** The stored active cluster, or else that of the setting. */
  readonly active: string | undefined;
  /** The clusters whose subscription has no role, and was not created by isthmus. */
  readonly clusters: readonly string[];
}

export function waitingFindings({ topic, subscription, active, clusters }: Existing): readonly PlacedFinding[] {
  const finding = { severity: 'advice', code: 'failoverAtRisk' } as const;
  const waits = 'gets no acknowledgements until a command makes it a mirror';
  if (active === undefined) {
    if (clusters.length < 2) return [];
    const what = `${subscription} exists on ${clusters.join(' and on ')}, so the subscription of the standby ${waits}`;
    const remedy =
      'set active to the cluster of its consumers. If no application uses the other one, run isthmus resync';
    return [{ ...finding, place: { topic, subscription }, where: placeText({ topic }), what, remedy }];
  }
  return clusters
    .filter((to) => to !== active)
    .map((to) => ({
      ...finding,
      place: { topic, from: active, to, subscription },
      where: placeText({ topic, cluster: to }),
      what: `isthmus has not created ${subscription} there, so it ${waits}`,
      remedy: `if an application on ${to} uses it, take it out of subscriptions. Otherwise make it a mirror`,
      command: ['resync', topic, subscription, '--from', active, '--to', to],
    }));
}

/** `names` are the selected subscriptions of a classic topic. */
export function waitingOnClassic(
  topic: string,
  sites: readonly Site[],
  { names, setting }: { readonly names: readonly string[]; readonly setting: string | undefined },
): readonly PlacedFinding[] {
  const isLinked = (site: Site) =>
    sites.some(
      (other) => destinationsOf(site)?.includes(other.cluster) || destinationsOf(other)?.includes(site.cluster),
    );
  const linked = sites.filter(isLinked);
  const isMutual = linked.every((site) =>
    linked.every((to) => to === site || destinationsOf(site)?.includes(to.cluster)),
  );
  return names.flatMap((subscription) => {
    const holders = linked.flatMap(({ cluster, use }) => {
      const one = use?.subscriptions.get(subscription);
      return one === undefined ? [] : { cluster, ...one };
    });
    const stored = holders.find(({ mirrorOf }) => mirrorOf !== undefined)?.mirrorOf;
    // After a failover, the lost cluster returns without a role, and the role of the new active cluster decides about it.
    if (stored === undefined && holders.some(({ isSynced }) => isSynced)) return [];
    const active = stored ?? setting;
    const original = holders.find(({ cluster }) => cluster === (active ?? cluster));
    // Other findings report an active cluster that lacks the subscription.
    if (original === undefined) return [];
    const waiting = holders.filter(
      ({ isSynced, isStopped, isReplicated }) =>
        !isSynced && !isStopped && !(isMutual && isReplicated && original.isReplicated),
    );
    return waitingFindings({ topic, subscription, active, clusters: waiting.map(({ cluster }) => cluster) });
  });
}
