import type { SourcePosition } from '../../../modules/entry/index.js';
import { IsthmusError } from '../../../modules/errors.js';
import type { Layout, Segment } from '../../../modules/layout/index.js';
import type { SubscriptionCluster } from '../../ports/index.js';

export async function layoutOf(cluster: SubscriptionCluster): Promise<Layout> {
  const layout = await cluster.layout();
  if (layout === undefined) throw new IsthmusError('invalidOperation', `${cluster.cluster} does not have the topic`);
  return layout;
}

/** The ends of some segments. For a cluster without `endsOf`, the result has the ends of all segments. */
export async function endsOn(
  cluster: SubscriptionCluster,
  segments: readonly Segment[],
): Promise<ReadonlyMap<number, SourcePosition>> {
  if (segments.length === 0) return new Map();
  return cluster.endsOf?.(segments.map(({ segmentId }) => segmentId)) ?? cluster.ends();
}
