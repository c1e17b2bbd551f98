/** Prunes the topics that are not awake, because their consumers go on. */
import { withTopic } from '../../operations/with-topic.js';
import { reportFailure } from '../context.js';
import type { Pruner } from '../pruner.js';
import type { TopicTable } from './table.js';

export async function pruneSleeping(
  { rows, awake, context }: TopicTable,
  leads: (cluster: string) => boolean,
  pruner: Pruner,
): Promise<void> {
  for (const row of rows.values()) {
    for (const name of row.plan.clusters) {
      const cluster = context.clusters.get(name);
      if (cluster === undefined || cluster.isRemote || !leads(name) || awake.has(row.name) || context.stopping.aborted)
        continue;
      const hasDrained = (segmentId: number) => {
        const { plan, share } = row;
        const isDrained = share?.provenAtMs !== undefined && share.drained?.get(name)?.includes(segmentId) === true;
        return plan.settings.directions.every((one) => one[0] !== name || (isDrained && plan.running.includes(one)));
      };
      const place = { cluster: name, topic: row.name };
      await reportFailure(context, place, () =>
        withTopic(cluster, row.name, context.stopping, (ports) => pruner.prune(place, ports, hasDrained)),
      );
    }
  }
}
