/** The command `verify`: compares the clusters, and prints the differences and what was not compared. */
import type { Verdict } from '../../core/comparison/index.js';
import { messageOf } from '../../core/errors.js';
import { defaultCodecs, systemClock } from '../../platform/index.js';
import type { NamedDirection } from '../../ports/index.js';
import { type CompareStep, type VerifyEvent, type VerifyResult, withSpool } from '../../runtime/audit/index.js';
import { type Verification, verifyStored } from '../../runtime/operations/index.js';
import type { Job } from '../jobs.js';
import { plural } from '../status/index.js';
import type { Direction, Operator } from './operator.js';
import { eventLines, progressLine, resultLines, type Unit } from './verify-text.js';

/** The maximum number of lines about single entries, for each direction. */
const MAX_LISTED = 1_000;
const PROGRESS_MS = 5_000;

/** Compares the directions of one kind of topic. */
interface Verifier {
  readonly unit: Unit;
  compare(direction: NamedDirection, verification: Verification): Promise<VerifyResult>;
  report(direction: NamedDirection, result: VerifyResult): void;
}

export function verify(operator: Operator, directions: readonly Direction[]): ReturnType<Job['run']> {
  let isCleared = false;
  return withSpool(directions, (spool) =>
    verifyEach(operator, directions, {
      unit: 'segment',
      async compare(direction, verification) {
        const selection = await operator.withPolicies([operator.cluster(direction.from)]);
        const done = await verifyStored(operator.session.operations, selection, direction, { ...verification, spool });
        isCleared = done.isCleared;
        return done.result;
      },
      report(direction, result) {
        if (isCleared)
          operator.report(direction, 'the audit no longer reports the differences that it has found so far');
        report(operator, direction, result);
      },
    }),
  );
}

export async function verifyEach(
  operator: Operator,
  directions: readonly NamedDirection[],
  verifier: Verifier,
): ReturnType<Job['run']> {
  const verdicts: Verdict[] = [];
  for (const direction of directions) {
    try {
      const result = await compare(operator, direction, verifier);
      verifier.report(direction, result);
      verdicts.push(result.result);
    } catch (error) {
      const doubt = messageOf(error);
      operator.report(direction, `cannot tell: ${doubt}`, { result: 'cannotTell', doubt });
      verdicts.push('cannotTell');
    }
  }
  return verdicts.includes('different') ? 'different' : verdicts.includes('cannotTell') ? 'cannotTell' : 'done';
}

async function compare(operator: Operator, direction: NamedDirection, verifier: Verifier): Promise<VerifyResult> {
  const { topic, repair, lastSeconds, bytesPerSecond } = operator.operation;
  const { from, to } = direction;
  const words = { from, to, unit: verifier.unit };
  let listed = 0;
  const onEvent = (event: VerifyEvent) => {
    for (const line of eventLines(event, words)) if (++listed <= MAX_LISTED) operator.log(line);
  };
  let step: CompareStep = { step: 'source', done: 0, segments: 0 };
  let entries = 0;
  let estimate = '';
  const onNote = (text: string) => operator.progress(`${topic}, ${from} -> ${to}: ${text}`);
  const verification: Verification = {
    repair: repair && !operator.isDryRun,
    ...{ clock: systemClock, signal: operator.signal, codecs: await defaultCodecs(), onEvent, onNote },
    bytesPerSecond,
    sinceMs: lastSeconds === undefined ? undefined : Date.now() - lastSeconds * 1_000,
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
  const result = await verifier.compare(direction, verification).finally(() => clearInterval(progress));
  if (listed > MAX_LISTED) operator.log(`${plural(listed - MAX_LISTED, 'more line is', 'more lines are')} left out`);
  return result;
}

function report(operator: Operator, direction: NamedDirection, result: VerifyResult): void {
  const { topic, last, repair } = operator.operation;
  const [summary = '', ...others] = resultLines(result, direction);
  operator.report(direction, summary, { ...result });
  for (const line of others) operator.report(direction, line);
  if ((!repair || operator.isDryRun) && result.missing + result.changed > 0) {
    const words = ['verify', topic, '--cluster', direction.from, '--to', direction.to];
    const command = operator.suggest([...words, ...(last === undefined ? [] : ['--last', last]), '--repair']);
    operator.log(`to send the missing messages again: ${command}`);
  }
}
