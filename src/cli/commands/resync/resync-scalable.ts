/** `resync` for one subscription of a scalable topic. */
import { pulsarSubscriptions } from '../../../adapters/pulsar/index.js';
import { resyncSubscription } from '../../../runtime/index.js';
import type { Job, Report } from '../../jobs.js';
import type { Move } from '../../subscription-jobs.js';

const entriesText = (count: number) => `${count} ${count === 1 ? 'entry' : 'entries'}`;

export async function resyncScalable(
  { config: { subscriptionPrefix }, source, destination }: Move,
  topic: string,
  subscription: string,
  report: Report,
): ReturnType<Job['run']> {
  const { isDryRun, log } = report;
  const [from, to] = [source.name, destination.name];
  const portOf = ({ name: cluster, client, admin, state }: typeof source) =>
    pulsarSubscriptions({ cluster, client, admin, state, topic, subscriptionPrefix });
  const where = `${subscription} of ${topic}`;
  const doubt = (entries: number) =>
    `no stored role names ${from} as the active cluster of ${where}. As its mirror, ${to} would get all its acknowledgements, and has a backlog of ${entriesText(entries)}`;
  const { isApplied, withoutEvidence, lacking } = await resyncSubscription({
    ...{ subscription, from: portOf(source), to: portOf(destination), isDryRun, onWaiting: report.progress },
    confirm: (entries) => report.confirm(`${doubt(entries)}. Continue?`),
  });
  if (!isApplied && !isDryRun)
    throw new Error(
      `${doubt(withoutEvidence ?? 0)}. Nothing was changed. If the application runs on ${from}, add --yes`,
    );
  log(`${where} on ${to} ${isDryRun ? 'would be rewound, and become' : 'is rewound, and is now'} a mirror of ${from}`);
  if (isDryRun && withoutEvidence !== undefined) log(`a resync would ask first: ${doubt(withoutEvidence)}`);
  const shorter = `the backlog on ${to} is ${entriesText(lacking)} shorter than that on ${from}`;
  const missed = `${to} has deleted them, or has not got them yet. A failover would miss them until the consumers on ${from} have processed them`;
  if (lacking > 0) log(`${shorter}. ${isDryRun ? `The rewind brings back those that ${to} still has` : missed}`);
  report.add({ from, to, lacking });
  return 'done';
}
