/** Asks the brokers of a source whether a fence can be set, and whether it holds. */
import type { Layout, Segment } from '../../../modules/layout/index.js';
import { isClassic, objectOf, type PulsarAdmin, persistentPath, plainName } from '../admin/index.js';
import type { AuditedCluster } from '../connection/index.js';
import { type Refusal, SERVER_ERROR } from '../protocol/index.js';
import { required, segmentTopic } from '../topic/index.js';
import { fenceNamePrefix, isGuarded, tryToProduce } from './fence-producer.js';
import { segmentStatistics } from './topics.js';

/** The source of a move. */
export interface Fenced {
  readonly cluster: Pick<AuditedCluster, 'admin' | 'client'>;
  /** The name with `topic://` or `persistent://`. */
  readonly topic: string;
  readonly subscriptionPrefix: string;
}

export interface ListedProducer {
  readonly name: string;
  readonly isFence: boolean;
  readonly isExclusive: boolean;
}

/** Returns the connected producers of each active segment. */
export async function producersOf(
  { cluster: { admin }, topic, subscriptionPrefix }: Fenced,
  given?: Layout,
): Promise<ReadonlyMap<Segment, readonly ListedProducer[]>> {
  const segments = given?.active ?? admin.layout(topic).then((layout) => required(layout, topic).active);
  const [active, statistics] = await Promise.all([segments, segmentStatistics(admin, topic, segments)]);
  return new Map(
    active.map((segment) => {
      const { publishers, producers = publishers } = statistics.get(segment.segmentId) ?? {};
      const listed = (Array.isArray(producers) ? producers.map(objectOf) : []).map(({ producerName, accessMode }) => ({
        name: String(producerName),
        isFence: String(producerName).startsWith(fenceNamePrefix(subscriptionPrefix)),
        isExclusive: String(accessMode).includes('Exclusive'),
      }));
      return [segment, listed];
    }),
  );
}

/** Returns the names of the exclusive producers of applications. A fence ends them for good. */
export async function exclusiveProducers(source: Fenced): Promise<readonly string[]> {
  const all = [...(await producersOf(source)).values()].flat();
  return [...new Set(all.flatMap(({ name, isFence, isExclusive }) => (isExclusive && !isFence ? name : [])))];
}

/** True if a fence still has its waiters. A topic that is terminated then refuses producers as busy, until it is unloaded. */
export async function hasWaiters(source: Fenced): Promise<boolean> {
  return [...(await producersOf(source)).values()].flat().some(({ name, isFence }) => isFence && isGuarded(name));
}

/** Returns why a producer can send to the source now. A terminated segment needs no fence, and cannot have one. */
export async function whyUnfenced(source: Fenced): Promise<string | undefined> {
  const open = [...(await producersOf(source))].filter(
    ([, listed]) => listed.length === 0 || listed.some(({ isFence }) => !isFence),
  );
  const isTerminated = terminationOf(source.cluster.admin, source.topic);
  // While a fence is being set, this is polled. The first segment then gives the answer.
  for (const group of [open.slice(0, 1), open.slice(1)]) {
    const terminated = await Promise.all(group.map(([segment]) => isTerminated(segment)));
    const [segment, listed] = group[terminated.indexOf(false)] ?? [];
    if (segment === undefined) continue;
    const other = listed?.find(({ isFence }) => !isFence);
    return other === undefined
      ? `no process of isthmus holds the fence of ${placeOf(source, segment)}`
      : `the producer ${other.name} is connected to ${placeOf(source, segment)}`;
  }
  return undefined;
}

/** Returns why the brokers would refuse a fence, and the way out. It tries an ordinary producer, which displaces no other. */
export async function whyUnfenceable(source: Fenced): Promise<string | undefined> {
  const { cluster, topic, subscriptionPrefix } = source;
  const reasons = required(await cluster.admin.layout(topic), topic).active.map(async (segment) => {
    const place = { client: cluster.client, topic: segmentTopic(plainName(topic), segment), subscriptionPrefix };
    const obstacle = obstacleOf(await tryToProduce(place));
    return obstacle && `the fence is a producer, and ${placeOf(source, segment)} of the source ${obstacle}`;
  });
  return (await Promise.all(reasons)).find((reason) => reason !== undefined);
}

function obstacleOf(refusal: Refusal | undefined): string | undefined {
  if (refusal?.type !== 'refused') return undefined;
  switch (refusal.code) {
    case SERVER_ERROR.producerBusy:
      return /max/i.test(refusal.message)
        ? 'has reached its limit of producers. Stop one of them first, or raise the limit'
        : undefined;
    case SERVER_ERROR.quotaHold:
    case SERVER_ERROR.quotaException:
      return 'refuses producers, because its backlog quota is exceeded. Let the consumers catch up, or raise the quota';
    case SERVER_ERROR.authorization:
      return `refuses it: ${refusal.message}`;
    default:
      return undefined;
  }
}

function terminationOf(admin: PulsarAdmin, topic: string): (segment: Segment) => Promise<boolean> {
  let ids: Promise<readonly number[]> | undefined;
  return async ({ segmentId, legacyTopicName = topic }) => {
    if (isClassic(topic)) {
      const info = await admin.read(`${persistentPath(legacyTopicName)}/internal-info`, objectOf);
      return info.type === 'ok' && Boolean(info.value.terminatedPosition);
    }
    ids ??= admin.terminatedSegments(topic).then((result) => required(result, topic));
    return (await ids).includes(segmentId);
  };
}

function placeOf({ topic }: Fenced, { segmentId }: Segment): string {
  return `${isClassic(topic) ? 'partition' : 'segment'} ${segmentId}`;
}
