/** The lines of a repair about the messages that it has not sent, because they are not known to be missing. */

import type { VerifyResult } from '../../../../supervisor/runtime/audit/index.js';
import type { Period } from '../../../classic/decide/index.js';
import { UsageError } from '../../arguments.js';
import type { Operator } from '../../operate/operator.js';
import { periodText } from '../../period.js';
import { plural } from '../../status/index.js';

interface Pair {
  readonly from: string;
  readonly to: string;
}

/** Empty without `--repair`. `period` covers the messages in doubt, and is known only where Pulsar replicates. */
export function* unsentLines(operator: Operator, pair: Pair, result: VerifyResult, period?: Period): Iterable<string> {
  const { operation, isDryRun } = operator;
  if (!operation.repair || result.result === 'equal') return;
  const messages = result.notCompared.find(({ reason, isInDoubt }) => reason === 'deleted' && isInDoubt)?.messages ?? 0;
  if (messages === 0) {
    if (result.repaired === 0 && !isDryRun) yield 'the repair has sent nothing';
    return;
  }
  yield `${plural(messages, 'message is', 'messages are')} in doubt, and the repair ${isDryRun ? 'would send' : 'has sent'} none of them: ${pair.to} may have lost them, or delivered and deleted them`;
  if (period === undefined) {
    yield `if consumers on ${pair.to} lack them, publish them again`;
    return;
  }
  yield `to send them anyway, run the following. Consumers on ${pair.to} then get DUPLICATES of those that were not lost, so narrow the period to the time of the loss: ${commandFor(operator, pair, period)}`;
}

function commandFor({ operation, suggest }: Operator, { from, to }: Pair, period: Period): string {
  const { topic, last, yes } = operation;
  return suggest([
    ...['verify', topic, '--cluster', from, '--to', to],
    ...(last === undefined ? [] : ['--last', last]),
    ...['--repair', '--assume-missing', periodText(period)],
    ...(yes ? ['--yes'] : []),
  ]);
}

/** Takes the topics of the call that isthmus copies itself. Throws if the call has `--assume-missing`, and there is one. */
export function checkAssumable(period: Period | undefined, [topic]: readonly string[]): void {
  if (period === undefined || topic === undefined) return;
  throw new UsageError(
    `isthmus verify: --assume-missing is only for classic topics that Pulsar replicates, but ${topic} is a scalable topic or a migration. Nothing was sent`,
    'verify',
  );
}
