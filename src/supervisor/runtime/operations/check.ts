/** Does what a supervisor will do, as far as that changes nothing. Each finding names the place, the problem and the remedy. */
import { ignoredSettings } from '../../core/health/index.js';
import type { Selection } from '../../core/selection/index.js';
import type { SupervisedCluster } from '../../ports/index.js';
import type { Operations } from '../../ports/private/index.js';
import { coverageOfCheck } from './check-coverage.js';
import { creationFindings } from './check-creation.js';
import { placementFindings } from './check-placement.js';
import { directionFindings, idleTopicFindings, patternCounts, patternFindings } from './check-selection.js';
import type { CheckResult } from './types.js';

export interface CheckContext {
  readonly clusters: ReadonlyMap<string, Pick<SupervisedCluster, 'topicAdmin'>>;
  readonly nearCluster: string | undefined;
  /** Checks the topics of the supervisor's job, on the clusters that can be used. */
  checkJob(
    selection: Selection,
    usable: readonly string[],
  ): Promise<Pick<CheckResult, 'findings' | 'patterns'> & { readonly topics: Iterable<string> }>;
}

export async function check(operations: Operations, selection: Selection, context: CheckContext): Promise<CheckResult> {
  const found = await operations.check(selection);
  const { usable, isListed, selected, nearClusters = [], moved } = found;
  const admins = new Map(usable.map((name) => [name, context.clusters.get(name)?.topicAdmin]));
  const job = await context.checkJob(selection, usable);
  const findings = [
    ...found.findings,
    ...job.findings,
    ...ignoredSettings(selection),
    ...(await creationFindings(found, admins)),
    ...directionFindings(found),
    ...(isListed ? [...patternFindings(found), ...idleTopicFindings(found)] : []),
    ...placementFindings(found, [context.nearCluster ?? [], nearClusters].flat()),
  ];
  return {
    isReady: coverageOfCheck(findings, selected).isReady,
    findings,
    patterns: [...(isListed ? patternCounts(found) : []), ...(moved?.patterns ?? []), ...job.patterns],
    selected: [...new Set([...selected, ...job.topics])],
    moves: moved?.moves ?? [],
  };
}
