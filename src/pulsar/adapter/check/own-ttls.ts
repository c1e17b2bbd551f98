/** Reads the times to live that scalable topics have themselves. Each topic takes a request, so only `check` reads them all. */
import { namespaceOf } from '../../../supervisor/core/selection/index.js';
import type { PlacedFinding } from '../../../supervisor/ports/index.js';
import { isAbsent, scalableValues } from '../admin/index.js';
import type { PulsarConnection } from '../connection/index.js';
import { each } from './each.js';
import { notChecked } from './not-checked.js';
import type { ClusterSurvey } from './survey.js';

/** In seconds, by cluster and topic. With 0, messages do not expire. */
export type OwnTtls = ReadonlyMap<string, ReadonlyMap<string, number>>;

interface Topics extends Pick<ClusterSurvey, 'selected' | 'listed'> {
  readonly clusters: ReadonlyMap<string, Pick<PulsarConnection, 'name' | 'admin'>>;
}

export async function ownTtls({
  clusters,
  selected,
  listed,
}: Topics): Promise<{ readonly ttls: OwnTtls; readonly findings: readonly PlacedFinding[] }> {
  const ttls = new Map<string, ReadonlyMap<string, number>>();
  const findings = await each(clusters.values(), ({ name: cluster, admin }) => {
    const topics = new Set(selected.filter((topic) => listed.get(topic)?.has(cluster)));
    const seconds = new Map<string, number>();
    ttls.set(cluster, seconds);
    return each(new Set(Array.from(topics, namespaceOf)), async (namespace) => {
      const read = await scalableValues(admin, namespace, 'messageTTL', (topic) => topics.has(topic));
      if (read.type !== 'ok')
        return isAbsent(read) ? [] : [notChecked({ cluster, namespace }, 'the policies of its topics', read.reason)];
      for (const [topic, value] of read.value) seconds.set(topic, Math.max(0, Number(value)));
      return [];
    });
  });
  return { ttls, findings };
}
