/** The command `end`. */
import { endTopic } from '../../../runtime/operations/index.js';
import { followsPolicies } from '../../config/index.js';
import { NotApplicable } from '../../jobs.js';
import { dropping } from '../../operate/backlog.js';
import type { Direction, Operator } from '../../operate/operator.js';
import { refusalOf } from './remains.js';

export async function end(operator: Operator, directions: readonly Direction[]): Promise<'done'> {
  const { config, operation, session, isDryRun } = operator;
  const { topic, lost } = operation;
  const selection = followsPolicies(config) ? await operator.withPolicies(session.clusters.values()) : config;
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
    if (known !== undefined) operator.announce('end', known);
  }
  return 'done';
}
