/** The recovery point of one classic topic. Each cluster is watched separately, so that a lost one does not delay the others. */

import { sharedAbortController, sleepOrAbort } from '../../../platform/index.js';
import type { Condition, DirectionLag, LastKnown } from '../../../supervisor/core/health/index.js';
import type { FollowedSubscription } from '../../../supervisor/runtime/subscriptions/index.js';
import type { ClassicCluster } from '../ports/index.js';
import type { ClassicFollower } from '../sync/index.js';
import { Site, type WatchOptions } from './site.js';
import { SourceCursorWatch } from './source.js';

const LOOK_MS = 15_000;
/** The follower has then read the cursors. */
const FIRST_LOOK_MS = 4_000;

export class RecoveryWatch {
  private readonly sources = new Map<string, SourceCursorWatch>();
  private readonly stopping = sharedAbortController();

  constructor(
    clusters: Iterable<ClassicCluster>,
    private readonly options: Omit<WatchOptions, 'signal'>,
  ) {
    const own = { ...options, follower: () => this.follower, signal: this.stopping.signal };
    const sites = [...clusters].flatMap((cluster) => {
      const topic = cluster.followedTopic?.(options.topic);
      return topic && cluster.classicTopics ? new Site(topic, cluster.classicTopics, cluster.replicators, own) : [];
    });
    for (const site of sites) {
      const source = new SourceCursorWatch(
        site,
        sites.filter((other) => other !== site),
        own,
      );
      this.sources.set(site.cluster, source);
      void this.run(source);
    }
  }

  /** True if no cluster that this process watches has the topic. */
  get isIdle(): boolean {
    return [...this.sources.values()].every(({ isIdle }) => isIdle);
  }

  /** True if Pulsar does not replicate the topic between the configured clusters, and nothing shows that it should. */
  get isLocal(): boolean {
    return !this.isIdle && [...this.sources.values()].every(({ isUnrelated }) => isUnrelated);
  }

  stop(): void {
    this.stopping.abort();
  }

  lags(): readonly DirectionLag[] {
    return this.judge().flatMap(({ lag }) => lag ?? []);
  }

  lastKnown(cluster: string): readonly LastKnown[] {
    return this.sources.get(cluster)?.lastKnown() ?? [];
  }

  conditions(): readonly Condition[] {
    return this.judge().flatMap(({ conditions }) => conditions);
  }

  /** The lines of the follower, with what a failover would miss and skip. */
  lines(): readonly FollowedSubscription[] {
    return (this.follower?.lines() ?? []).map(({ isSkipping, ...line }) => {
      const effect = this.sources.get(line.from)?.effectOf(line.subscription, line.to);
      // No round looks for skips on a standby that is no mirror, so none that is found proves nothing.
      if ((line.state ?? 'mirror') !== 'mirror')
        return { ...line, ...effect, ...(effect?.skips === 0 && { skips: undefined }) };
      // The follower sees a skip some seconds before it is counted.
      return isSkipping && !effect?.skips && !effect?.misses ? line : { ...line, ...effect };
    });
  }

  /** A local topic has no failover, also if another cluster has one of its name. A stored role shows that it has been replicated. */
  private get follower(): ClassicFollower | undefined {
    const follower = this.options.follower();
    if (follower === undefined || !this.isLocal) return follower;
    const hasRole = ({ subscription }: FollowedSubscription) =>
      follower.roles.views.some((view) => view.of(subscription).role !== undefined);
    const lines = follower.lines();
    return lines.length === 0 || lines.some(hasRole) ? follower : undefined;
  }

  private judge(): ReturnType<SourceCursorWatch['judge']> {
    return [...this.sources.values()].flatMap((source) => source.judge());
  }

  private async run(source: SourceCursorWatch): Promise<void> {
    const { signal } = this.stopping;
    const pause = (ms: number) => sleepOrAbort(this.options.clock, ms, signal);
    await pause(FIRST_LOOK_MS);
    while (!signal.aborted) await Promise.all([source.look(), pause(LOOK_MS)]);
  }
}
