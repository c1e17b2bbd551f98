import type { Config } from '../../config/index.js';
import type { ConfiguredCluster } from '../../configured-cluster.js';
import type { Invocation } from '../../invocation.js';
import { runJobs } from '../../jobs.js';
import { plural } from '../../status/index.js';
import { findJobs } from '../../subscription-jobs.js';
import { CHANGES } from './consent.js';
import { resyncClassic } from './resync-classic.js';
import { resyncScalable } from './resync-scalable.js';

export async function resyncCommand(
  invocation: Invocation,
  config: Config,
  clusters: ReadonlyMap<string, ConfiguredCluster>,
): Promise<number> {
  const { to = '' } = invocation.call;
  const found = await findJobs({ invocation, config, clusters }, { classic: resyncClassic, scalable: resyncScalable });
  if (found === undefined) return 1;
  const totals = {
    rewound: (sum: number) => `${plural(sum, 'message')} rewound`,
    missing: (sum: number) => `${plural(sum, 'message')} missing on ${to}`,
  };
  return runJobs(
    { ...found.batch, totals, destroys: CHANGES, ifNoneApplies: `no subscription has a standby on ${to}` },
    invocation,
  );
}
