/** Resolves the setting `subscriptions` of a scalable topic against the subscriptions that some clusters have. */

import { messageOf } from '../../../modules/errors.js';
import { sharedAbortController, sleepOrAbort } from '../../../platform/index.js';
import { coverOf, hasSubscriptionPattern, listedSubscriptions } from '../../core/selection/index.js';
import { isKnownTo } from '../../core/subscriptions/index.js';
import type { Clock, SubscriptionCluster } from '../../ports/index.js';
import type { FollowedSubscription } from './failover/follower.js';
import { loadRoles } from './stored-roles.js';

const LIST_MS = 15_000;

export class SubscriptionRoster {
  /** The follower starts again when this changes. */
  names: readonly string[] = [];
  private entries: readonly string[] = [];
  /** The setting `active`, if it names one of these clusters. */
  private active: string | undefined;
  private settings = '';
  /** Both by cluster. One that does not answer keeps its last list. */
  private readonly found = new Map<
    string,
    { readonly all: readonly string[]; readonly selectable: readonly string[] }
  >();
  private readonly failures = new Map<string, string>();
  private stopping: AbortController | undefined;

  constructor(
    private readonly clusters: () => readonly SubscriptionCluster[],
    private readonly clock: Clock,
    private readonly onChange: () => void,
  ) {}

  /** The subscriptions that are neither selected nor excluded. */
  get unlisted(): readonly string[] {
    const isActiveRead = this.active === undefined || this.found.has(this.active);
    const isUnlisted = (name: string) => {
      const cover = coverOf(this.entries, name);
      return cover === 'listed' ? isActiveRead && !this.names.includes(name) : cover === 'unlisted';
    };
    return [...new Set([...this.found.values()].flatMap(({ all }) => all))].filter(isUnlisted).sort();
  }

  /** A line for each pattern, while the subscriptions of `from` cannot be listed. */
  lines({ from, to }: Readonly<Record<'from' | 'to', string>>): readonly FollowedSubscription[] {
    const reason = (this.active ?? from) === from ? this.failures.get(from) : undefined;
    if (reason === undefined) return [];
    const failure = `the subscriptions of ${from} cannot be listed, so this pattern may miss some: ${reason}`;
    const patterns = this.entries.filter((entry) => hasSubscriptionPattern([entry]));
    return patterns.map((subscription) => ({ subscription, from, to, repeats: undefined, ageMs: undefined, failure }));
  }

  /** Why `unlisted` may lack subscriptions of a cluster. Undefined with a pattern, because `lines` reports the failure then. */
  failureOn(cluster: string): string | undefined {
    const reason = hasSubscriptionPattern(this.entries) ? undefined : this.failures.get(cluster);
    return reason && `the subscriptions of ${cluster} cannot be listed, so some may not be covered: ${reason}`;
  }

  isByPattern(name: string): boolean {
    return !this.entries.includes(name);
  }

  /** An empty list stops all requests. */
  change(entries: readonly string[], active?: string): void {
    const settings = JSON.stringify([entries, active]);
    if (settings === this.settings) return;
    this.settings = settings;
    this.entries = entries;
    this.stopping?.abort();
    this.stopping = sharedAbortController();
    const listing = entries.length === 0 ? [] : this.clusters().filter(({ names }) => names !== undefined);
    this.active = listing.find(({ cluster }) => cluster === active)?.cluster;
    this.failures.clear();
    if (listing.length === 0) this.found.clear();
    // Without a list, a pattern counts as a name. So the follower reports it as missing, and does not leave it out in silence.
    const literal = entries.filter((one) => !one.startsWith('!'));
    this.names = listing.length === 0 ? listedSubscriptions(entries, literal) : this.selected();
    for (const cluster of listing) void this.watch(cluster, this.stopping.signal);
  }

  private selected(): readonly string[] {
    return listedSubscriptions(this.entries, [...this.found.values()].flatMap(({ selectable }) => selectable).sort());
  }

  private async watch(cluster: SubscriptionCluster, signal: AbortSignal): Promise<void> {
    for (; !signal.aborted; await sleepOrAbort(this.clock, LIST_MS, signal)) {
      const found = await this.list(cluster).catch(messageOf);
      if (signal.aborted) return;
      if (typeof found === 'string') {
        this.failures.set(cluster.cluster, found);
        continue;
      }
      this.failures.delete(cluster.cluster);
      this.found.set(cluster.cluster, found);
      const names = this.selected();
      if (JSON.stringify(names) === JSON.stringify(this.names)) continue;
      this.names = names;
      this.onChange();
    }
  }

  private async list(cluster: SubscriptionCluster) {
    const all = (await cluster.names?.()) ?? [];
    const known = [cluster.cluster, this.active ?? ''].flatMap((name) => this.found.get(name)?.selectable ?? []);
    const inDoubt = all.filter(
      (name) => coverOf(this.entries, name) === 'listed' && this.isByPattern(name) && !known.includes(name),
    );
    const own = await unknownToActive(cluster, inDoubt, this.active);
    const isSelected = (name: string) => coverOf(this.entries, name) === 'listed' && !own.includes(name);
    return { all, selectable: all.filter(isSelected) };
  }
}

/** Those of a standby's subscriptions that no stored role connects with the cluster of the setting `active`. */
export async function unknownToActive(
  cluster: SubscriptionCluster,
  names: readonly string[],
  active: string | undefined,
): Promise<readonly string[]> {
  if (active === undefined || active === cluster.cluster) return [];
  const unknown = names.map(async (name) => (isKnownTo(await loadRoles([cluster], name), active) ? [] : name));
  return (await Promise.all(unknown)).flat();
}
