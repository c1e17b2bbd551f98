/** Says from which time the result of `verify` holds, and how to get a verdict. */
import type { VerifyResult } from '../../../../supervisor/runtime/audit/index.js';
import type { Operator } from '../../operate/operator.js';
import { timeText } from '../../status/index.js';

interface Pair {
  readonly from: string;
  readonly to: string;
}

/** The suggested period is this share of the covered one, because a retention moves the start of that on. */
const SHARE = 0.9;

/** Empty if no cluster has deleted messages that were not compared. */
export function* periodLines(
  { operation, suggest }: Operator,
  { from, to }: Pair,
  { result, holdsSinceMs }: Pick<VerifyResult, 'result' | 'holdsSinceMs'>,
): Iterable<string> {
  if (holdsSinceMs === undefined || result === 'different') return;
  const since = timeText(Math.ceil(holdsSinceMs / 1_000) * 1_000);
  yield `the comparison covers only the messages from ${since} on, because earlier ones may have been deleted`;
  if (result === 'equal' || operation.repair) return;
  const seconds = Math.floor((SHARE * (Date.now() - holdsSinceMs)) / 1_000);
  const words = ['verify', operation.topic, '--cluster', from, '--to', to, '--last', `${seconds}s`];
  if (seconds > 0) yield `for a verdict on the recent messages: ${suggest(words)}`;
}
