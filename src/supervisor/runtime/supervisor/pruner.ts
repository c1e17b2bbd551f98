/** Calls the port `prune` of topics, and reports a cluster that lacks the port. */
import type { SupervisedTopic } from '../../ports/index.js';
import { type Context, reportFailure } from './context.js';

export class Pruner {
  private readonly reportedClusters = new Set<string>();

  constructor(private readonly context: Context) {}

  /** Never rejects. A missing port is a notice and no failure, because a host may delete its segments in another way. */
  async prune(
    place: { readonly cluster: string; readonly topic: string },
    ports: SupervisedTopic,
    hasDrained: (segmentId: number) => boolean,
  ): Promise<void> {
    if (ports.prune !== undefined) return reportFailure(this.context, place, () => ports.prune?.(hasDrained));
    // Without a source, these ports only lead to a cluster that another process prunes.
    const isLocal = ports.source !== undefined || ports.connect !== undefined;
    if (!isLocal || this.reportedClusters.has(place.cluster)) return;
    this.reportedClusters.add(place.cluster);
    const found = `prune() has deleted nothing of ${place.topic} on ${place.cluster}, because the topic has no port \`prune\``;
    const advice = 'add that port, unless the cluster deletes its sealed segments itself';
    this.context.emit({ type: 'notice', place, message: `${found}: ${advice}. This is said once for each cluster` });
  }
}
