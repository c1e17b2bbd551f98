/**
 * Warns before the first copy of a topic that Pulsar has migrated in place. Its legacy segments are copied from their oldest entry, and
 * only the copies that the destination still stores show what Pulsar's replicator has sent already.
 */

import { messageOf } from '../../../modules/errors.js';
import { placeText } from '../../../supervisor/core/health/index.js';
import { settingsFor } from '../../../supervisor/core/selection/index.js';
import type { PlacedFinding } from '../../../supervisor/ports/index.js';
import { resultOf } from '../admin/index.js';
import { type LegacyPartition, legacyHistory, startAtFinding, TAKE_OVER_PAGE } from '../connection/index.js';
import { subscriptionsOf } from '../topic/index.js';
import { notChecked } from './not-checked.js';
import { storedDirections } from './stored-directions.js';
import type { ClusterSurvey } from './survey.js';

const RESENT =
  "its legacy segments have messages from when it was a classic topic, and isthmus will copy them. If Pulsar has replicated them, the destination's consumers get each one again whose copy is deleted";
const START_AT_END = `set startAt to latest until the first run is up to date. ${TAKE_OVER_PAGE}`;

export async function legacyFindings(
  { selection, clusters }: ClusterSurvey,
  topic: string,
): Promise<readonly PlacedFinding[]> {
  const { directions, startAt } = settingsFor(selection, topic);
  const findings: PlacedFinding[] = [];
  for (const source of clusters.values()) {
    const destinations = directions.flatMap(([from, to]) => (from === source.name && clusters.get(to)) || []);
    try {
      if (destinations.length === 0) continue;
      const layout = await source.admin.scalableLayout(topic);
      const history = layout.type === 'notFound' ? [] : await legacyHistory(source.admin, resultOf(layout));
      if (history.length === 0) continue;
      const existing = resultOf(await source.admin.subscriptions(topic));
      for (const destination of destinations) {
        const place = { topic, from: source.name, to: destination.name };
        const { subscription } = subscriptionsOf(source.subscriptionPrefix, place.from, place.to);
        // `startAt` applies only while the subscription does not exist.
        const isSubscribed = existing.has(subscription);
        const isUnread = ({ subscriptions }: LegacyPartition) => subscriptions.get(subscription)?.msgBacklog !== 0;
        const copies = isSubscribed ? history.some(isUnread) : startAt !== 'latest';
        if (!copies) continue;
        const stored = await storedDirections(destination);
        if (stored.some((one) => one.topic === topic && one.from === source.name)) continue;
        if (!isSubscribed && startAt === undefined) {
          findings.push(startAtFinding(place));
          continue;
        }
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
