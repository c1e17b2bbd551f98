/** The command `verify`: compares the clusters, and prints the differences and what was not compared. */

import { messageOf } from '../../../../modules/errors.js';
import { defaultCodecs, systemClock } from '../../../../platform/index.js';
import { type Coverage, coverageOf, verdictOf } from '../../../../supervisor/core/comparison/index.js';
import type { NamedDirection } from '../../../../supervisor/ports/private/index.js';
import { type CompareStep, type VerifyResult, withSpool } from '../../../../supervisor/runtime/audit/index.js';
import { type Verification, verifyStored } from '../../../../supervisor/runtime/operations/index.js';
import type { Job } from '../../jobs.js';
import type { Direction, Operator } from '../../operate/operator.js';
import { plural } from '../../status/index.js';
import { unsentLines } from './repair-doubts.js';
import { periodLines } from './verify-period.js';
import { DifferenceRanges } from './verify-ranges.js';
import { progressLine, resultLines, type Unit } from './verify-text.js';

const PROGRESS_MS = 5_000;
const KEEP_ADVICE =
  'for a verdict on a longer period from now on, give both clusters a retention of that length, or one of a few minutes and set audit: true';

export function verify(operator: Operator, directions: readonly Direction[]): ReturnType<Job['run']> {
  return withSpool(directions, async (spool) => {
    const covered: Coverage[] = [];
    for (const direction of directions) {
      try {
        const { result, isCleared } = await withOutput(operator, direction, 'segment', async (verification) => {
          const selection = await operator.withPolicies([operator.cluster(direction.from)]);
          return verifyStored(operator.session.operations, selection, direction, { ...verification, spool });
        });
        if (isCleared)
          operator.report(direction, 'the audit no longer reports the differences that it has found so far');
        report(operator, direction, result);
        covered.push(coverageOf(result.result));
      } catch (error) {
        reportDoubt(operator, direction, messageOf(error));
        covered.push({ type: 'notChecked', reason: messageOf(error) });
      }
    }
    return outcomeOf(covered);
  });
}

export function outcomeOf(covered: readonly Coverage[]): Awaited<ReturnType<Job['run']>> {
  const { verdict } = verdictOf(covered);
  if (verdict !== 'equal') return verdict;
  return covered.some(({ type }) => type === 'checked') ? 'done' : 'unchanged';
}

export function reportDoubt(operator: Operator, pair: Pick<Direction, 'from' | 'to'>, doubt: string): void {
  operator.report(pair, `cannot tell: ${doubt}`, { result: 'cannotTell', doubt });
  if (!operator.operation.repair || operator.isDryRun) return;
  const sent = plural(operator.session.sentAgain, 'message');
  operator.report(pair, `this direction is not repaired. The command has sent ${sent} again so far`);
}

/** The options of the call, for a comparison that prints nothing. */
export async function verificationOf({ operation, session, signal, isDryRun }: Operator): Promise<Verification> {
  const { lastSeconds, bytesPerSecond, assumedMissing } = operation;
  const repair = operation.repair && !isDryRun;
  const lastMs = lastSeconds === undefined ? undefined : Date.now() - lastSeconds * 1_000;
  // A printed command is run later, when `--last` no longer reaches the start of its period.
  const sinceMs = lastMs === undefined ? undefined : Math.min(lastMs, assumedMissing?.fromMs ?? lastMs);
  const onSent = (messages: number) => {
    session.sentAgain += messages;
  };
  const codecs = await defaultCodecs();
  return { repair, bytesPerSecond, sinceMs, codecs, signal, clock: systemClock, onSent, onEvent: () => undefined };
}

/** Prints the progress of a comparison, and then its differences. */
export async function withOutput<T>(
  operator: Operator,
  { topic, from, to }: NamedDirection,
  unit: Unit,
  compare: (verification: Verification) => Promise<T>,
): Promise<T> {
  const words = { from, to, unit };
  const ranges = new DifferenceRanges(words, operator.operation.verbose || operator.operation.json);
  let step: CompareStep = { step: 'source', done: 0, segments: 0 };
  let entries = 0;
  let estimate = '';
  const onNote = (text: string) => operator.progress(`${topic}, ${from} -> ${to}: ${text}`);
  const verification: Verification = {
    ...(await verificationOf(operator)),
    onNote,
    onEvent: (event) => ranges.add(event),
    onStep(next) {
      if (next.step !== step.step) entries = 0;
      if (next.step !== 'both' && step.step === 'both') estimate = '';
      step = next;
    },
    onProgress(text) {
      estimate = `; ${text}`;
    },
    async pace(page) {
      entries += page.length;
    },
  };
  const progress = setInterval(() => onNote(`${progressLine(step, entries, words)}${estimate}`), PROGRESS_MS);
  return compare(verification).finally(() => {
    clearInterval(progress);
    for (const line of ranges.lines()) operator.log(line);
  });
}

function report(operator: Operator, direction: NamedDirection, result: VerifyResult): void {
  const { topic, last, repair } = operator.operation;
  const [summary = '', ...others] = resultLines(result, direction);
  operator.report(direction, summary, { ...result });
  for (const line of [...others, ...periodLines(operator, direction, result)]) operator.report(direction, line);
  if (result.result === 'cannotTell' && result.holdsSinceMs !== undefined && !repair) operator.log(KEEP_ADVICE);
  if ((!repair || operator.isDryRun) && result.missing + result.changed > 0) {
    const words = ['verify', topic, '--cluster', direction.from, '--to', direction.to];
    const command = operator.suggest([...words, ...(last === undefined ? [] : ['--last', last]), '--repair']);
    operator.log(`to send the missing messages again: ${command}`);
  }
  for (const line of unsentLines(operator, direction, result)) operator.report(direction, line);
}
