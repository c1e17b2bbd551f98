/** `resync` for one subscription of a scalable topic. */

import { resyncSubscription } from '../../../../supervisor/runtime/index.js';
import { pulsarSubscriptions } from '../../../adapter/index.js';
import { clustersOf } from '../../config/index.js';
import type { Job, Report } from '../../jobs.js';
import type { Move } from '../../subscription-jobs.js';
import { CHANGES, consentError, hasConsent } from './consent.js';

const entriesText = (count: number) => `${count} ${count === 1 ? 'entry' : 'entries'}`;

export async function resyncScalable(
  { call, config, source, destination }: Move,
  topic: string,
  subscription: string,
  report: Report,
): ReturnType<Job['run']> {
  const { isDryRun, log } = report;
  const { subscriptionPrefix } = config;
  const [from, to] = [source.name, destination.name];
  const portOf = ({ name: cluster, client, admin, state }: typeof source) =>
    pulsarSubscriptions({ cluster, client, admin, state, topic, subscriptionPrefix });
  const where = `${subscription} of ${topic}`;
  const { isApplied, lacking } = await resyncSubscription({
    ...{ subscription, from: portOf(source), to: portOf(destination), onWaiting: report.progress },
    clusters: [...clustersOf(config, topic), to],
    // A refusal comes before the lack of consent.
    isDryRun: isDryRun || !hasConsent(call, report),
    confirm: async () => true,
  });
  if (!isApplied && !isDryRun) throw consentError(from, to);
  log(`${where} on ${to} ${isDryRun ? 'would be rewound, and become' : 'is rewound, and is now'} a mirror of ${from}`);
  const shorter = `the backlog on ${to} is ${entriesText(lacking)} shorter than that on ${from}`;
  const missed = `${to} has deleted them, or has not got them yet. A failover would miss them until the consumers on ${from} have processed them`;
  if (lacking > 0) log(`${shorter}. ${isDryRun ? `The rewind brings back those that ${to} still has` : missed}`);
  report.add({ from, to, lacking, [CHANGES]: 1 });
  return 'done';
}
