/** Does what a supervisor will do, as far as that changes nothing. Each finding names the place, the problem and the remedy. */
import type { Selection } from '../../core/selection/index.js';
import type { ClassicTopics, Operations, SupervisedCluster } from '../../ports/index.js';
import { checkClassic } from '../supervisor/classic-survey.js';
import { coverageOfCheck } from './check-coverage.js';
import { creationFindings } from './check-creation.js';
import { placementFindings } from './check-placement.js';
import { directionFindings, idleTopicFindings, patternCounts, patternFindings } from './check-selection.js';
import type { CheckResult } from './types.js';

export interface CheckContext {
  readonly clusters: ReadonlyMap<
    string,
    Pick<SupervisedCluster, 'topicAdmin'> & { readonly classicTopics?: ClassicTopics }
  >;
  readonly nearCluster: string | undefined;
}

export async function check(operations: Operations, selection: Selection, context: CheckContext): Promise<CheckResult> {
  const found = await operations.check(selection);
  const { usable, isListed, selected, nearClusters = [], moved } = found;
  const admins = new Map(usable.map((name) => [name, context.clusters.get(name)?.topicAdmin]));
  const ports = [...context.clusters].flatMap(([name, { classicTopics }]) =>
    classicTopics && usable.includes(name) ? [[name, classicTopics] as const] : [],
  );
  const classic = await checkClassic(selection.classicTopics ?? new Map(), new Map(ports));
  const findings = [
    ...found.findings,
    ...classic.findings,
    ...(await creationFindings(found, admins)),
    ...directionFindings(found),
    ...(isListed ? [...patternFindings(found), ...idleTopicFindings(found)] : []),
    ...placementFindings(found, [context.nearCluster ?? [], nearClusters].flat()),
  ];
  return {
    isReady: coverageOfCheck(findings, selected).isReady,
    findings,
    patterns: [...(isListed ? patternCounts(found) : []), ...(moved?.patterns ?? []), ...classic.patterns],
    selected: [...new Set([...selected, ...classic.topics])],
    moves: moved?.moves ?? [],
  };
}
