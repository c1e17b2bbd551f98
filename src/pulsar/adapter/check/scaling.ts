/** Names what replication changes in the auto-scale policy of a topic. */

import { messageOf } from '../../../modules/errors.js';
import { DEFAULT_CAPS } from '../../../replication/convergence/index.js';
import { placeText } from '../../../supervisor/core/health/index.js';
import { settingsFor } from '../../../supervisor/core/selection/index.js';
import type { PlacedFinding } from '../../../supervisor/ports/index.js';
import { resultOf } from '../admin/index.js';
import type { PulsarConnection } from '../connection/index.js';
import { NO_MERGES, PulsarScaling, scalingStatistics } from '../layout/index.js';
import type { ClusterSurvey } from './survey.js';

const STOPPED = {
  what: 'isthmus switches off the merges of its brokers, so each split stays. Copying a history can cause a split',
  remedy: 'set mergeColdSegments to true, or merge segments yourself with isthmus merge',
};

const NO_DEPTH_MEANS = 'that stops the merges of the brokers, and isthmus merges cold segments in their place';

export async function scalingFindings(
  { selection, clusters, listed }: ClusterSurvey,
  topic: string,
): Promise<readonly PlacedFinding[]> {
  const {
    directions,
    convergeLayouts,
    mergeColdSegments: mergesCold = false,
    keepLowestCap,
  } = settingsFor(selection, topic);
  const isTuned = mergesCold || keepLowestCap;
  if (!isTuned && !convergeLayouts) return [];
  const advice = (place: PlacedFinding['place'], what: string, remedy: string): PlacedFinding => ({
    severity: 'advice',
    code: 'scalingChanged',
    place,
    where: placeText(place),
    what,
    remedy,
  });
  if (!convergeLayouts) {
    return [advice({ topic }, 'mergeColdSegments and keepLowestCap have no effect', 'set convergeLayouts to true')];
  }
  const names = [...new Set(directions.flat())];
  try {
    const having = names.flatMap((name) => (listed.get(topic)?.has(name) && clusters.get(name)) || []);
    const isStopped = !mergesCold && (await Promise.all(having.map((one) => wouldMerge(one, topic)))).includes(true);
    const stopped = isStopped ? [advice({ topic }, STOPPED.what, STOPPED.remedy)] : [];
    if (!isTuned) return stopped;
    const scalings = await Promise.all(
      having.map(async (one) => ({ cluster: one.name, scaling: await PulsarScaling.open(one, topic) })),
    );
    const maxSegments = Math.min(
      ...names.map((name) => (selection.clusters.get(name)?.caps ?? DEFAULT_CAPS).maxSegments),
      ...(await Promise.all(scalings.map(async ({ scaling }) => (await scaling.read()).settings.maxSegments))),
    );
    const cap = keepLowestCap ? { maxSegments, isPartial: having.length < names.length } : undefined;
    const findings = scalings.map(async ({ cluster, scaling }) => {
      const members = Object.entries(await scaling.preview({ mergesCold, cap })).map(
        ([name, value]) => `${name} to ${value}${name === 'maxDagDepth' ? ` (${NO_DEPTH_MEANS})` : ''}`,
      );
      const what = `in its autoScalePolicy, isthmus sets ${members.join(', ')}`;
      return advice({ cluster, topic }, what, 'the earlier values come back when you end its replication');
    });
    return [...stopped, ...(await Promise.all(findings))];
  } catch (error) {
    const what = `its autoScalePolicy was not checked: ${messageOf(error)}`;
    return [advice({ topic }, what, 'name a layoutToken of a tenant admin, or look into the logs of the brokers')];
  }
}

/** True if the brokers would merge cold segments without isthmus. A threshold of 0 on the topic counts as set by isthmus. */
async function wouldMerge({ admin }: PulsarConnection, topic: string): Promise<boolean> {
  const { policy } = resultOf(await admin.readTopic(topic, '/stats', scalingStatistics));
  if (policy.enabled !== true || policy.maxDagDepth === 0) return false;
  const zeros = Object.keys(NO_MERGES).filter((name) => policy[name] === 0);
  const own = zeros.length === 0 ? undefined : resultOf(await admin.autoScalePolicy(topic));
  return zeros.every((name) => own?.[name] === 0);
}
