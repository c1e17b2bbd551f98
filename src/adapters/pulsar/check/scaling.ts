/** Names what the settings `mergeColdSegments` and `keepLowestCap` change in the auto-scale policy of a topic. */
import { DEFAULT_CAPS } from '../../../core/convergence/index.js';
import { placeText } from '../../../core/health/index.js';
import { settingsFor } from '../../../core/selection/index.js';
import { messageOf } from '../../../modules/errors.js';
import type { PlacedFinding } from '../../../ports/index.js';
import { PulsarScaling } from '../layout/index.js';
import type { ClusterSurvey } from './survey.js';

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
  if (!mergesCold && !keepLowestCap) return [];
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
        ([name, value]) => `${name} to ${value}`,
      );
      const what = `in its autoScalePolicy, isthmus sets ${members.join(', ')}`;
      return advice({ cluster, topic }, what, 'the earlier values come back when you end its replication');
    });
    return await Promise.all(findings);
  } catch (error) {
    const what = `its autoScalePolicy was not checked: ${messageOf(error)}`;
    return [advice({ topic }, what, 'name a layoutToken of a tenant admin, or look into the logs of the brokers')];
  }
}
