/** Resolves the setting `subscriptions` of a scalable topic against the subscriptions that some clusters have. */
import { listedSubscriptions, unlistedSubscriptions } from '../../core/selection/index.js';
import { orUndefined, sharedAbortController, sleepOrAbort } from '../../platform/index.js';
import type { Clock, SubscriptionCluster } from '../../ports/index.js';

const LIST_MS = 15_000;

export class SubscriptionRoster {
  /** It only grows while the setting stays, because a follower starts again when it changes. */
  names: readonly string[] = [];
  private entries: readonly string[] = [];
  /** By cluster. One that does not answer keeps its last list. */
  private readonly found = new Map<string, readonly string[]>();
  private stopping: AbortController | undefined;

  constructor(
    private readonly clusters: () => readonly SubscriptionCluster[],
    private readonly clock: Clock,
    private readonly onAdded: () => void,
  ) {}

  get unlisted(): readonly string[] {
    return unlistedSubscriptions(this.entries, [...this.found.values()].flat());
  }

  /** An empty list stops all requests. */
  change(entries: readonly string[]): void {
    if (JSON.stringify(entries) === JSON.stringify(this.entries)) return;
    this.entries = entries;
    this.stopping?.abort();
    this.stopping = sharedAbortController();
    const listing = entries.length === 0 ? [] : this.clusters().filter(({ names }) => names !== undefined);
    if (listing.length === 0) this.found.clear();
    // Without a list, a pattern counts as a name. So the follower reports it as missing, and does not leave it out in silence.
    const found =
      listing.length === 0 ? entries.filter((one) => !one.startsWith('!')) : [...this.found.values()].flat();
    this.names = listedSubscriptions(entries, found);
    for (const cluster of listing) void this.watch(cluster, this.stopping.signal);
  }

  private async watch(cluster: SubscriptionCluster, signal: AbortSignal): Promise<void> {
    for (; !signal.aborted; await sleepOrAbort(this.clock, LIST_MS, signal)) {
      const found = await orUndefined(async () => cluster.names?.());
      if (found === undefined || signal.aborted) continue;
      this.found.set(cluster.cluster, found);
      const added = listedSubscriptions(this.entries, found).filter((name) => !this.names.includes(name));
      if (added.length === 0) continue;
      this.names = [...this.names, ...added];
      this.onAdded();
    }
  }
}
