/** `resync` for one subscription of a classic topic. */

import { resyncClassic as resync } from '../../../classic/sync/index.js';
import { type ClassicMove, commandOptions, whyUnrelated } from '../../classic-subscriptions.js';
import { type Job, NotApplicable, type Report } from '../../jobs.js';
import { plural } from '../../status/index.js';
import { CHANGES, consentError, hasConsent } from './consent.js';

export async function resyncClassic(
  move: ClassicMove,
  topic: string,
  subscription: string,
  report: Report,
): ReturnType<Job['run']> {
  const { isDryRun, log } = report;
  const [from, to] = [move.source.name, move.destination.name];
  const where = `${subscription} of ${topic}`;
  const unrelated = await whyUnrelated(move, topic, subscription);
  if (unrelated !== undefined) throw new NotApplicable(unrelated);
  const confirm = async () => hasConsent(move.call, report);
  const { outcome, ...counts } = await resync({ ...commandOptions(move, topic, subscription, report), confirm });
  const { rewound, acknowledged, missing } = counts;
  if (outcome === 'unconfirmed') throw consentError(from, to);
  const changes = `${plural(rewound, 'message')} rewound and ${plural(acknowledged, 'message')} acknowledged there`;
  if (outcome === 'unchanged') log(`${where} on ${to} is a mirror of ${from} already`);
  else log(`${where} on ${to} ${isDryRun ? 'would become' : 'is now'} a mirror of ${from}, with ${changes}`);
  if (missing > 0) {
    const repair = move.call.suggest(['verify', topic, '--cluster', from, '--to', to, '--repair', '--dry-run']);
    const what = `${to} does not have ${plural(missing, 'message')} that ${where} has not acknowledged on ${from}`;
    log(
      `${what}. A failover would miss them until the consumers on ${from} have processed them. To list them: ${repair}`,
    );
  }
  report.add({ from, to, ...counts, [CHANGES]: Number(outcome === 'done') });
  return outcome;
}
