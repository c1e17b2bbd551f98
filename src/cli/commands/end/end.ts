/** The command `end`. */
import { MoveRecords } from '../../../adapters/pulsar/cluster/index.js';
import { orUndefined } from '../../../platform/index.js';
import { endTopic } from '../../../runtime/operations/index.js';
import { followsPolicies } from '../../config/index.js';
import { NotApplicable } from '../../jobs.js';
import { dropping } from '../../operate/backlog.js';
import type { Direction, Operator } from '../../operate/operator.js';
import { refusalOf } from './remains.js';

const OPEN_SOURCE =
  'warning: the source is not terminated. Producers can send to it, and nothing copies their messages. Terminate or delete it';

export async function end(operator: Operator, directions: readonly Direction[]): Promise<'done'> {
  const { config, operation, session, isDryRun } = operator;
  const { topic, lost } = operation;
  const selection = followsPolicies(config) ? await operator.withPolicies(session.clusters.values()) : config;
  const unclosed = await unclosedAmong(directions);
  for await (const step of endTopic(session.operations, selection, { topic, directions, lost, isDryRun })) {
    if (step.type === 'nothingToEnd')
      throw lost === undefined ? refusalOf(operation, step.reason) : new NotApplicable(step.reason);
    if (step.type === 'mergesAgain') {
      operator.log(`${topic}: ${step.cluster} merges segments by itself again`);
      continue;
    }
    const { from, to, as, dropped } = step.direction;
    const what = step.isLost ? 'the subscription' : 'the subscriptions and cursors';
    const text = `${isDryRun ? 'would remove' : 'removed'} ${what}${dropping(dropped, isDryRun)}`;
    operator.report(step.direction, text, { dropped });
    const known = directions.find((one) => one.from === from && one.to === to && one.as === as);
    if (known === undefined) continue;
    if (unclosed.includes(known)) operator.report(known, OPEN_SOURCE);
    operator.announce('end', known);
  }
  return 'done';
}

/** The moves that are cut over, but not terminated. An unreadable record must not stop the command that removes it. */
async function unclosedAmong(directions: readonly Direction[]): Promise<readonly Direction[]> {
  const found = directions.map(async (one) => {
    const records = one.as === undefined ? undefined : new MoveRecords(one.state, one.store);
    return (await orUndefined(async () => records?.cutover()))?.stage === 'done' ? [one] : [];
  });
  return (await Promise.all(found)).flat();
}
