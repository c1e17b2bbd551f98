/** What `verify` does about the missing messages of a classic topic: it names them, and with `--repair` sends them again. */
import { classicRepairPorts } from '../../../adapters/pulsar/classic/index.js';
import { type RepairResult, verifyAndRepair } from '../../../classic/repair/index.js';
import { verifyReplicated } from '../../../classic/verify/index.js';
import { classicSettingsFor } from '../../../core/selection/index.js';
import type { Operator } from '../../operate/operator.js';
import { plural } from '../../status/index.js';

/** The most messages that `--json` names for a direction. */
const MAX_NAMED = 100_000;

export function compareClassic(
  operator: Operator,
  ...[direction, senders, verification]: Parameters<typeof verifyReplicated>
): Promise<RepairResult> {
  const { config, isDryRun, operation } = operator;
  const { topic, from, to } = direction;
  const { clock, signal, codecs, sinceMs } = verification;
  const options = {
    ...{ clock, signal, codecs, sinceMs, isDryRun },
    ports: operation.repair
      ? classicRepairPorts(operator.cluster(from), operator.cluster(to), topic, config.subscriptionPrefix)
      : undefined,
    isAudited: Boolean(classicSettingsFor(config.classicTopics ?? new Map(), topic)?.audit),
    maxNamed: operation.json ? MAX_NAMED : 0,
  };
  return verifyAndRepair(direction, options, (more) =>
    verifyReplicated(direction, senders, { ...verification, ...more }),
  );
}

/** The lines that follow the result of a direction. */
export function* repairLines(
  { operation, suggest }: Operator,
  { from, to }: { readonly from: string; readonly to: string },
  { missing, lost = 0, repairable = 0, refused = [], acknowledged = [], isTtlUnknown }: RepairResult,
): Iterable<string> {
  const { topic, last, repair } = operation;
  const place = [topic, '--cluster', from, '--to', to];
  if (repairable > 0) yield `would send ${plural(repairable, 'message')} again to ${to}`;
  if (isTtlUnknown)
    yield `the time to live on ${to} was not checked, because the role may not read it. If repaired messages are older, newer ones can expire with them`;
  for (const { reason, messages } of refused) yield `${plural(messages, 'message')} cannot be sent again: ${reason}`;
  for (const { subscription, messages } of acknowledged)
    yield `${subscription} has already acknowledged ${plural(messages, 'repaired message')} on ${from}. Its consumers on ${to} get them again, unless syncing or a switch acknowledges them first`;
  if (!repair && missing > lost)
    yield `to send the missing messages again: ${suggest(['verify', ...place, ...(last === undefined ? [] : ['--last', last]), '--repair'])}`;
  if (lost > 0) yield `to close the report of the deleted messages: ${suggest(['accept-loss', ...place])}`;
}
