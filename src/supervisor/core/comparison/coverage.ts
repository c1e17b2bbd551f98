/** Makes the verdict of a command from everything that it should cover, and not only from what it has found. */
import type { Verdict } from './verdict.js';

/** What has become of one topic, direction, partition or subscription. */
export type Coverage =
  | { readonly type: 'checked'; readonly hasFault: boolean }
  | { readonly type: 'notApplicable' | 'notChecked'; readonly reason: string };

/** A fault outweighs a doubt. An empty list proves nothing. `doubtCode` is the command's exit code for `cannotTell`. */
export function verdictOf(
  expected: readonly Coverage[],
  doubtCode = 1,
): { readonly verdict: Verdict; readonly exitCode: number } {
  if (expected.some((one) => one.type === 'checked' && one.hasFault)) return { verdict: 'different', exitCode: 1 };
  const isComplete = expected.length > 0 && expected.every(({ type }) => type !== 'notChecked');
  return isComplete ? { verdict: 'equal', exitCode: 0 } : { verdict: 'cannotTell', exitCode: doubtCode };
}

export function coverageOf(verdict: Verdict): Coverage {
  if (verdict === 'cannotTell') return { type: 'notChecked', reason: 'some messages are in doubt' };
  return { type: 'checked', hasFault: verdict === 'different' };
}
