/** Finds, describes and samples the topics of a move, which can be classic or scalable. */

import { partitionCountOf } from '../../../modules/fit-checks/internal.js';
import { isLegacy, type Layout, type Segment } from '../../../modules/layout/index.js';
import { namespaceOf } from '../../../supervisor/core/selection/index.js';
import type { StoredEntry } from '../../../supervisor/ports/index.js';
import {
  isClassic,
  nameObstacle,
  objectOf,
  type PulsarAdmin,
  persistentPath,
  plainName,
  SYSTEM_TOPIC,
} from '../admin/index.js';
import { type AuditedCluster, auditedTopic } from '../connection/index.js';
import { hasShadows, parseCursors } from '../subscriptions/index.js';
import { required } from '../topic/index.js';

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
  const [scalable, classic] = await Promise.all([findScalable(admin, name), findTopic(admin, `persistent://${name}`)]);
  // After Pulsar's own migration, the partitions are segments of the scalable topic.
  const isMigrated = scalable !== undefined && [...scalable.layout.segments.values()].some(isLegacy);
  return [scalable, isMigrated ? undefined : classic].flatMap((one) => one ?? []);
}

/** Brokers cannot look up a scalable topic whose name a URL must encode. So this rejects if they list one with such a name. */
async function findScalable(admin: PulsarAdmin, name: string): Promise<FoundTopic | undefined> {
  const topic = `topic://${name}`;
  if (nameObstacle(name) !== undefined) {
    const listed = await admin.scalableTopics(namespaceOf(name));
    if (listed.type === 'notFound' || !required(listed, topic).includes(topic)) return undefined;
  }
  return findTopic(admin, topic);
}

/**
 * Returns the names of the topics that applications have in a namespace, as `tenant/namespace/name`. A partition is listed only
 * if its topic does not exist, because a client can create and use such a name by itself.
 */
export async function listTopics(admin: PulsarAdmin, namespace: string): Promise<readonly string[]> {
  const what = `the topics of ${namespace}`;
  // A partitioned topic is created before its partitions, so this order never shows them without it.
  const stored = required(await admin.persistentTopics(namespace), what).filter(isClassic);
  const [classic, scalable] = await Promise.all([admin.classic.topics(namespace), admin.scalableTopics(namespace)]);
  // Pulsar 4.0 does not know the request for scalable topics.
  const names = new Set(
    [...required(classic, what), ...(scalable.type === 'notFound' ? [] : required(scalable, what))].map(plainName),
  );
  const orphans = stored.map(plainName).filter((name) => {
    const [, whole] = /^(.*)-partition-\d+$/.exec(name) ?? [];
    return whole !== undefined && !names.has(whole);
  });
  return [...names, ...orphans].filter((name) => !SYSTEM_TOPIC.test(name));
}

/** Returns the statistics of some segments by their ids. A partition that does not exist has none. */
export async function segmentStatistics(
  admin: PulsarAdmin,
  topic: string,
  segments: readonly Segment[] | Promise<readonly Segment[]>,
): Promise<ReadonlyMap<number, Readonly<Record<string, unknown>>>> {
  if (isClassic(topic)) {
    const statistics = await admin.classic.statistics(topic);
    return statistics.type === 'notFound' ? new Map() : required(statistics, topic).partitions;
  }
  const reads = (await segments).map(async ({ segmentId }) => {
    const statistics = await admin.readTopic(topic, `/segments/${segmentId}/stats`, objectOf);
    return statistics.type === 'notFound' ? [] : [[segmentId, required(statistics, topic)] as const];
  });
  return new Map((await Promise.all(reads)).flat());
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

/**
 * Returns the oldest entries of each segment that has some, or those after the given places. It reads one page of each. The page is
 * empty if an open transaction withholds the entries.
 */
export async function* firstPages(
  cluster: AuditedCluster,
  { topic, layout }: FoundTopic,
  name: string,
  after: (segment: Segment) => StoredEntry['position'] | 'end' | undefined = () => undefined,
): AsyncGenerator<readonly [Segment, readonly StoredEntry[]], void, undefined> {
  const audited = auditedTopic(cluster, { topic, name });
  const existing = isClassic(topic) ? await segmentStatistics(cluster.admin, topic, layout.active) : undefined;
  for (const segment of layout.segments.values()) {
    const start = after(segment);
    const through =
      start === 'end' || existing?.has(segment.segmentId) === false ? undefined : await audited.end(segment);
    if (through === undefined || start === 'end') continue;
    const hasTransaction = Number(existing?.get(segment.segmentId)?.ongoingTxnCount ?? 0) > 0;
    const signal = AbortSignal.timeout(hasTransaction ? WITHHELD_MS : READ_MS);
    try {
      for await (const page of audited.read(segment, { after: start, through }, signal)) {
        yield [segment, page];
        break;
      }
    } catch (error) {
      if (!hasTransaction || !signal.aborted) throw error;
      yield [segment, []];
    }
  }
}

const READ_MS = 30_000;
const WITHHELD_MS = 2_000;

export async function isShadowed({ admin }: Pick<AuditedCluster, 'admin'>, { layout }: FoundTopic): Promise<boolean> {
  // All partitions have the same policy. One without a creation time does not exist.
  const partition = layout.active.find(({ createdAtMs }) => createdAtMs !== 0)?.legacyTopicName;
  if (partition === undefined) return false;
  const cursors = await admin.read(`${persistentPath(partition)}/internalStats`, parseCursors);
  return hasShadows(required(cursors, `the cursors of ${partition}`));
}
