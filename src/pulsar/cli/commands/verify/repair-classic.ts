/** What `verify` does about the missing messages of a classic topic: it names them, and with `--repair` sends them again. */

import { classicSettingsFor } from '../../../../supervisor/core/selection/index.js';
import type { Spool } from '../../../../supervisor/runtime/audit/index.js';
import { classicRepairPorts } from '../../../adapter/classic/index.js';
import { type RepairResult, type ShownPlan, verifyAndRepair } from '../../../classic/repair/index.js';
import { type ClassicDirection, verifyReplicated } from '../../../classic/verify/index.js';
import type { Operator } from '../../operate/operator.js';
import { plural } from '../../status/index.js';
import { unsentLines } from './repair-doubts.js';
import { verificationOf, withOutput } from './verify.js';

/** The most messages that `--json` names for a direction. */
const MAX_NAMED = 100_000;

export async function compareClassic(
  operator: Operator,
  direction: ClassicDirection,
  senders: readonly string[],
  spool: Spool | undefined,
): Promise<RepairResult> {
  const { config, isDryRun, operation } = operator;
  const { topic, from, to } = direction;
  const { clock, signal, codecs, sinceMs, onSent } = await verificationOf(operator);
  const options = {
    ...{ clock, signal, codecs, sinceMs, isDryRun, onSent, assumedMissing: operation.assumedMissing },
    ports: operation.repair
      ? classicRepairPorts(operator.cluster(from), operator.cluster(to), topic, config.subscriptionPrefix)
      : undefined,
    isAudited: Boolean(classicSettingsFor(config.classicTopics ?? new Map(), topic)?.audit),
    maxNamed: operation.json ? MAX_NAMED : 0,
    confirm: (plan: ShownPlan) => confirm(operator, direction, plan),
  };
  return verifyAndRepair(direction, options, (more) =>
    withOutput(operator, direction, 'partition', (verification) =>
      verifyReplicated(direction, senders, { ...verification, sinceMs, spool, ...more }),
    ),
  );
}

async function confirm(operator: Operator, { topic, from, to }: ClassicDirection, plan: ShownPlan): Promise<boolean> {
  const place = `${topic}, ${from} -> ${to}`;
  for (const line of planLines('about to send', to, plan)) operator.progress(`${place}: ${line}`);
  if (plan.unconfirmed === 0) return true;
  return operator.output.confirm(`${place}: send the ${plural(plan.unconfirmed, 'message')} that can do harm?`);
}

function* planLines(verb: string, to: string, plan: Omit<ShownPlan, 'unconfirmed'>): Iterable<string> {
  yield `${verb} ${plural(plan.messages, 'message')} again to ${to}. Consumers get them after later messages of their keys, and a seek by time can skip the messages before them`;
  for (const { messages, needsConfirmation, text } of plan.consequences)
    yield `${plural(messages, 'message')}${needsConfirmation ? ', only after a confirmation' : ''}: ${text}`;
}

/** The lines that follow the result of a direction. */
export function* repairLines(
  operator: Operator,
  { from, to }: { readonly from: string; readonly to: string },
  result: RepairResult,
): Iterable<string> {
  const { missing, lost = 0, repairable = 0, assumedMissing = 0 } = result;
  const { refused = [], acknowledged = [], consequences = [] } = result;
  const { operation, suggest } = operator;
  const { topic, last, repair } = operation;
  const place = [topic, '--cluster', from, '--to', to];
  // With many topics, only the first lines of each are shown.
  yield* unsentLines(operator, { from, to }, result, result.periodInDoubt);
  if (assumedMissing > 0)
    yield `${plural(assumedMissing, 'message counts', 'messages count')} as missing only because of --assume-missing`;
  if (repairable > 0) yield* planLines('would send', to, { messages: repairable, consequences });
  for (const { reason, messages } of refused) yield `${plural(messages, 'message')} cannot be sent again: ${reason}`;
  for (const { subscription, messages } of acknowledged)
    yield `${subscription} has already acknowledged ${plural(messages, 'repaired message')} on ${from}. Its consumers on ${to} get them again, unless syncing or a switch acknowledges them first`;
  if (!repair && missing > lost)
    yield `to send the missing messages again: ${suggest(['verify', ...place, ...(last === undefined ? [] : ['--last', last]), '--repair'])}`;
  if (lost > 0) yield `to close the report of the deleted messages: ${suggest(['accept-loss', ...place])}`;
}
