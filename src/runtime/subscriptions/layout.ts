import { IsthmusError } from '../../modules/errors.js';
import type { Layout } from '../../modules/layout/index.js';
import type { SubscriptionCluster } from '../../ports/index.js';

export async function layoutOf(cluster: SubscriptionCluster): Promise<Layout> {
  const layout = await cluster.layout();
  if (layout === undefined) throw new IsthmusError('invalidOperation', `${cluster.cluster} does not have the topic`);
  return layout;
}
