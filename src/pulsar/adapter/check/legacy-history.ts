/**
 * Warns before the first copy of a topic that Pulsar has migrated in place. Its legacy segments are copied from their oldest entry, and
 * only the copies that the destination still stores show what Pulsar's replicator has sent already.
 */
import { placeText } from '../../../core/health/index.js';
import { namespaceOf, settingsFor } from '../../../core/selection/index.js';
import { messageOf } from '../../../modules/errors.js';
import type { PlacedFinding } from '../../../ports/index.js';
import { isAbsent, partitionIn, plainName, resultOf } from '../admin/index.js';
import type { PulsarConnection } from '../connection/index.js';
import { directionOf, type NamedDirection, subscriptionsOf } from '../topic/index.js';
import { notChecked } from './not-checked.js';
import type { ClusterSurvey } from './survey.js';

type Partition = ReturnType<typeof partitionIn>;

const RESENT =
  "its legacy segments have messages from when it was a classic topic, and isthmus will copy them. If Pulsar has replicated them, the destination's consumers get each one again whose copy is deleted";
const START_AT_END =
  'set startAt to latest until the first run is up to date. See "Taking over from Pulsar\'s replicator" in docs/operating/scalable-topics.md';

export async function legacyFindings(
  { selection, clusters }: ClusterSurvey,
  topic: string,
): Promise<readonly PlacedFinding[]> {
  const { directions, startAt } = settingsFor(selection, topic);
  const findings: PlacedFinding[] = [];
  for (const source of clusters.values()) {
    const destinations = directions.flatMap(([from, to]) => (from === source.name && clusters.get(to)) || []);
    try {
      const history = destinations.length === 0 ? [] : await historyOn(source, topic);
      if (history.length === 0) continue;
      const existing = resultOf(await source.admin.subscriptions(topic));
      for (const destination of destinations) {
        const place = { topic, from: source.name, to: destination.name };
        const { subscription } = subscriptionsOf(source.subscriptionPrefix, place.from, place.to);
        // `startAt` applies only while the subscription does not exist.
        const isSubscribed = existing.has(subscription);
        const isUnread = ({ subscriptions }: Partition) => subscriptions.get(subscription)?.msgBacklog !== 0;
        const copies = isSubscribed ? history.some(isUnread) : startAt === 'earliest';
        if (!copies || (await hasBegun(destination, place))) continue;
        const remedy = `in that case, ${isSubscribed ? `delete the subscription ${subscription}, and ` : ''}${START_AT_END}`;
        const where = placeText(place);
        findings.push({ severity: 'advice', code: 'historyRepeated', place, where, what: RESENT, remedy });
      }
    } catch (error) {
      const place = { cluster: source.name, topic };
      findings.push({ ...notChecked(place, 'its legacy segments', messageOf(error)), severity: 'advice' });
    }
  }
  return findings;
}

/** The statistics of the legacy segments that store entries. */
async function historyOn({ admin }: PulsarConnection, topic: string): Promise<readonly Partition[]> {
  const layout = await admin.scalableLayout(topic);
  const segments = layout.type === 'notFound' ? [] : [...resultOf(layout).segments.values()];
  const reads = segments.map(async ({ legacyTopicName }) => {
    // Brokers delete an idle partition that has no subscription.
    const read = legacyTopicName ? await admin.persistentStats(legacyTopicName) : undefined;
    return read === undefined || read.type === 'notFound' ? [] : [partitionIn(resultOf(read))];
  });
  return (await Promise.all(reads)).flat().filter(({ storageSize }) => storageSize !== 0);
}

/** Must not create the state topic of a cluster that isthmus has never used. */
async function hasBegun(
  { name, admin, state, stateTopic }: PulsarConnection,
  { topic, from }: NamedDirection,
): Promise<boolean> {
  const listed = await admin.persistentTopics(namespaceOf(plainName(stateTopic)));
  if (isAbsent(listed) || !resultOf(listed).includes(stateTopic)) return false;
  const known = (await state.storeNames()).map((store) => directionOf(store, name));
  return known.some((one) => one.topic === topic && one.from === from && one.as === undefined);
}
