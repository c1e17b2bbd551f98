/** Finds, describes and samples the topics of a move, which can be classic or scalable. */
import { isLegacy, type Layout, type Segment } from '../../../core/layout/index.js';
import { partitionCountOf } from '../../../core/routing/index.js';
import type { StoredEntry } from '../../../ports/index.js';
import { isClassic, type PulsarAdmin } from '../admin/index.js';
import { plainName } from '../admin/paths.js';
import { type AuditedCluster, auditedTopic } from '../cluster/audited.js';
import { required } from '../requests.js';

export interface FoundTopic {
  /** The name with `topic://` or `persistent://`. */
  readonly topic: string;
  readonly layout: Layout;
}

/** Returns undefined if the topic does not exist. */
export async function findTopic(admin: PulsarAdmin, topic: string): Promise<FoundTopic | undefined> {
  const layout = await admin.layout(topic);
  return layout.type === 'notFound' ? undefined : { topic, layout: required(layout, topic) };
}

/** Returns the topics with a name. Pulsar 5.0 lets a classic and a scalable topic share one. */
export async function topicsNamed(admin: PulsarAdmin, name: string): Promise<readonly FoundTopic[]> {
  const [scalable, classic] = await Promise.all([
    findTopic(admin, `topic://${name}`),
    findTopic(admin, `persistent://${name}`),
  ]);
  // After Pulsar's own migration, the partitions are segments of the scalable topic.
  const isMigrated = scalable !== undefined && [...scalable.layout.segments.values()].some(isLegacy);
  return [scalable, isMigrated ? undefined : classic].flatMap((one) => one ?? []);
}

/** Returns the names of the topics that applications have in a namespace, as `tenant/namespace/name`. */
export async function listTopics(admin: PulsarAdmin, namespace: string): Promise<readonly string[]> {
  const [classic, scalable] = await Promise.all([admin.classic.topics(namespace), admin.scalableTopics(namespace)]);
  const what = `the topics of ${namespace}`;
  // Pulsar 4.0 does not know the request for scalable topics.
  const names = [...required(classic, what), ...(scalable.type === 'notFound' ? [] : required(scalable, what))].map(
    plainName,
  );
  return [...new Set(names)].filter((name) => !name.startsWith(`${namespace}/__`));
}

/** The number of partitions as Pulsar counts them, 0 if the topic is not partitioned. Undefined for a scalable topic. */
export function partitionsOf({ topic, layout }: FoundTopic): number | undefined {
  return isClassic(topic) ? layout.epoch : undefined;
}

/** For example `3 partitions`. */
export function describeTopic(layout: Pick<Layout, 'active'>): string {
  const { length } = layout.active;
  return `${length} ${partitionCountOf(layout) === undefined ? 'segment' : 'partition'}${length === 1 ? '' : 's'}`;
}

/** Returns the oldest entries of each segment that has some, or those after the given places. It reads one page of each. */
export async function* firstPages(
  cluster: AuditedCluster,
  { topic, layout }: FoundTopic,
  name: string,
  after: (segment: Segment) => StoredEntry['position'] | 'end' | undefined = () => undefined,
): AsyncGenerator<readonly [Segment, readonly StoredEntry[]], void, undefined> {
  const audited = auditedTopic(cluster, { topic, name });
  const statistics = isClassic(topic) ? await cluster.admin.classic.statistics(topic) : undefined;
  const existing = statistics?.type === 'notFound' ? new Map() : statistics && required(statistics, topic).partitions;
  for (const segment of layout.segments.values()) {
    const start = after(segment);
    const through =
      start === 'end' || existing?.has(segment.segmentId) === false ? undefined : await audited.end(segment);
    if (through === undefined || start === 'end') continue;
    for await (const page of audited.read(segment, { after: start, through }, AbortSignal.timeout(READ_MS))) {
      yield [segment, page];
      break;
    }
  }
}

const READ_MS = 30_000;
