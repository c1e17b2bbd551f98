/** Checks the configured clusters through the library. */

import { type CheckResult, check as checkSelection } from '../../../../supervisor/runtime/operations/index.js';
import { allOperations, type PulsarConnection } from '../../../adapter/cluster/index.js';
import { classicJob } from '../../../classic/index.js';
import type { Config } from '../../config/index.js';

export function check(config: Config, clusters: ReadonlyMap<string, PulsarConnection>): Promise<CheckResult> {
  const operations = allOperations(clusters, config.subscriptionPrefix);
  return checkSelection(operations, config, {
    clusters,
    nearCluster: config.nearCluster,
    checkJob: classicJob(clusters).check,
  });
}
