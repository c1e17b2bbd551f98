/** Subscribes on a source topic before its replication starts. */
import { isLegacy, type Layout } from '../../../modules/layout/index.js';
import { systemClock } from '../../../platform/index.js';
import type { PulsarAdmin } from '../admin/index.js';
import { PulsarLayouts } from '../layout/index.js';
import { SourceSubscription } from '../source/index.js';
import { required, SegmentTopics, storeOf, subscriptionsOf, topicRequests } from '../topic/index.js';
import type { PulsarConnection } from './connection.js';
import { needsStartAt } from './first-start.js';

/** See `SupervisedCluster.retain`. `name` is `tenant/namespace/name`. */
export async function retain(
  cluster: PulsarConnection,
  name: string,
  to: string,
  startAt: 'earliest' | 'latest' | undefined,
): Promise<boolean> {
  const { client, admin } = cluster;
  const topic = `topic://${name}`;
  const { subscription } = subscriptionsOf(cluster.subscriptionPrefix, cluster.name, to);
  const requests = topicRequests(admin, topic);
  // A refused topic is never replicated, so its backlog would only grow.
  if (required(await admin.misreads(topic), topic)) return false;
  const layout = await admin.scalableLayout(topic);
  if (layout.type === 'notFound') return false;
  // A subscription would make the broker complete the topic, but an incomplete topic is left to the operator.
  if (layout.type !== 'unauthorized' && (await lacksSegment(admin, topic, required(layout, topic)))) return false;
  const layouts = new PulsarLayouts({ client, topic });
  const topics = new SegmentTopics(topic, layouts);
  const notes = cluster.state.notes(storeOf(name, cluster.name, to));
  const source = new SourceSubscription({ client, requests, topics, subscription, notes, clock: systemClock });
  try {
    const waits = startAt === undefined && (await needsStartAt(cluster, { topic: name, to }, await topics.load()));
    await (waits ? source.keepUntilStart() : source.created(startAt));
    return true;
  } finally {
    await layouts.close();
  }
}

async function lacksSegment(admin: PulsarAdmin, topic: string, { active }: Layout): Promise<boolean> {
  const asked = active
    .filter((segment) => !isLegacy(segment))
    .map(({ segmentId }) => admin.readTopic(topic, `/segments/${segmentId}/stats`, () => undefined));
  const answers = await Promise.all(asked);
  for (const answer of answers) if (answer.type === 'unavailable') required(answer, topic);
  return answers.some(({ type }) => type === 'notFound');
}
