/** The command `verify`: compares the clusters, and prints the differences and what was not compared. */
import type { Verdict } from '../../core/comparison/index.js';
import { messageOf } from '../../core/errors.js';
import { defaultCodecs, systemClock } from '../../platform/index.js';
import {
  type CompareStep,
  type Spool,
  type VerifyEvent,
  type VerifyResult,
  withSpool,
} from '../../runtime/audit/index.js';
import { verifyStored } from '../../runtime/operations/index.js';
import type { Job } from '../jobs.js';
import { plural } from '../status/index.js';
import type { Direction, Operator } from './operator.js';
import { eventLines, progressLine, resultLines } from './verify-text.js';

/** The maximum number of lines about single entries, for each direction. */
const MAX_LISTED = 1_000;
const PROGRESS_MS = 5_000;

export function verify(operator: Operator, directions: readonly Direction[]): ReturnType<Job['run']> {
  return withSpool(directions, (spool) => verifyEach(operator, directions, spool));
}

async function verifyEach(
  operator: Operator,
  directions: readonly Direction[],
  spool: Spool | undefined,
): ReturnType<Job['run']> {
  const verdicts: Verdict[] = [];
  for (const direction of directions) {
    try {
      verdicts.push(report(operator, direction, await compare(operator, direction, spool)));
    } catch (error) {
      const doubt = messageOf(error);
      operator.report(direction, `cannot tell: ${doubt}`, { result: 'cannotTell', doubt });
      verdicts.push('cannotTell');
    }
  }
  return verdicts.includes('different') ? 'different' : verdicts.includes('cannotTell') ? 'cannotTell' : 'done';
}

async function compare(operator: Operator, direction: Direction, spool: Spool | undefined): Promise<VerifyResult> {
  const { topic, repair, lastSeconds } = operator.operation;
  const { from, to } = direction;
  const selection = await operator.withPolicies([operator.cluster(from)]);
  let listed = 0;
  const onEvent = (event: VerifyEvent) => {
    for (const line of eventLines(event, direction)) if (++listed <= MAX_LISTED) operator.log(line);
  };
  let step: CompareStep = { step: 'source', done: 0, segments: 0 };
  let entries = 0;
  let estimate = '';
  const onNote = (text: string) => operator.progress(`${topic}, ${from} -> ${to}: ${text}`);
  const progress = setInterval(() => onNote(`${progressLine(step, entries, direction)}${estimate}`), PROGRESS_MS);
  const { result, isCleared } = await verifyStored(operator.session.operations, selection, direction, {
    ...{ repair, clock: systemClock, signal: operator.signal, codecs: await defaultCodecs(), onEvent, onNote, spool },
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
  }).finally(() => clearInterval(progress));
  if (listed > MAX_LISTED) operator.log(`${plural(listed - MAX_LISTED, 'more line is', 'more lines are')} left out`);
  if (isCleared) operator.report(direction, 'the audit no longer reports the differences that it has found so far');
  return result;
}

function report(operator: Operator, direction: Direction, result: VerifyResult): Verdict {
  const { topic, last, repair } = operator.operation;
  const [summary = '', ...others] = resultLines(result, direction);
  operator.report(direction, summary, { ...result });
  for (const line of others) operator.report(direction, line);
  if (!repair && result.missing + result.changed > 0) {
    const words = ['verify', topic, '--cluster', direction.from, '--to', direction.to];
    const command = operator.suggest([...words, ...(last === undefined ? [] : ['--last', last]), '--repair']);
    operator.log(`to send the missing messages again: ${command}`);
  }
  return result.result;
}
