/** Turns the comparison of a topic with its standbys into findings. */

import { messageOf } from '../../../modules/errors.js';
import { placeText } from '../../../supervisor/core/health/index.js';
import { namespaceOf, settingsFor } from '../../../supervisor/core/selection/index.js';
import type { PlacedFinding } from '../../../supervisor/ports/index.js';
import { type StandbyGap, standbyComparison } from '../move/index.js';
import { each } from './each.js';
import { notChecked, policiesHidden } from './not-checked.js';
import { type Found, namesIn } from './subscriptions.js';
import type { ClusterSurvey } from './survey.js';

interface Protected {
  readonly topic: string;
  readonly isClassic: boolean;
  readonly directions: readonly (readonly [from: string, to: string])[];
  /** The subscriptions that would fail over. */
  readonly names: readonly string[];
  readonly active: string | undefined;
}

export async function standbyFindings(
  clusters: ClusterSurvey['clusters'],
  given: Protected,
): Promise<readonly PlacedFinding[]> {
  const { topic, directions, names, active } = given;
  const [{ subscriptionPrefix } = { subscriptionPrefix: '' }] = clusters.values();
  const compare = standbyComparison({ ...given, subscriptionPrefix });
  return each(directions, async ([from, to]) => {
    const [source, standby] = [clusters.get(from), clusters.get(to)];
    if (source === undefined || standby === undefined) return [];
    const place = { topic, from, to };
    const failsOver = names.length > 0 && (active ?? from) === from;
    const findingOf = ({ kind, what, remedy }: StandbyGap): PlacedFinding | [] => {
      const finding = { place, where: placeText(place), what, remedy };
      if (kind === 'replicator') return { ...finding, severity: 'fault', code: 'replicatorStalled' };
      if (kind === 'hidden') return policiesHidden({ namespace: namespaceOf(topic) });
      // The rules of topic creation report a wrong shape, because they also know what the program will create.
      if (kind === 'shape' || kind === 'doubt') return [];
      if ((kind === 'refusal' || kind === 'quota') && !failsOver) return [];
      return { ...finding, severity: 'advice', code: 'failoverAtRisk' };
    };
    return compare(source, standby).then(
      (gaps) => gaps.flatMap(findingOf),
      (error: unknown) => [notChecked(place, 'the policies and the replicator of its standby', messageOf(error))],
    );
  });
}

/** `found` has the subscriptions of the scalable topics for which a failover is prepared. */
export function scalableStandbys(
  { selection, clusters, listed }: ClusterSurvey,
  found: Found = new Map(),
): Promise<readonly PlacedFinding[]> {
  return each(found, ([topic, byCluster]) => {
    const { directions: all, active } = settingsFor(selection, topic);
    const directions = all.filter((pair) => pair.every((name) => listed.get(topic)?.has(name)));
    return standbyFindings(clusters, { topic, isClassic: false, directions, names: namesIn(byCluster), active });
  });
}
