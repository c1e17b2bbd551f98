/** The command `verify`: compares the clusters, and prints the differences and what was not compared. */
import { auditPorts, movePorts, repairPorts } from '../../adapters/pulsar/cluster/index.js';
import type { Verdict } from '../../core/comparison/index.js';
import { messageOf } from '../../core/errors.js';
import { defaultCodecs, sharedAbortController, systemClock } from '../../platform/index.js';
import {
  type CompareStep,
  clearDifferences,
  type VerifyEvent,
  type VerifyResult,
  verifyDirection,
} from '../../runtime/audit/index.js';
import { messageTtlSeconds, settingsFor } from '../config/index.js';
import type { Job } from '../jobs.js';
import { plural } from '../status/index.js';
import type { Direction, Operator } from './operator.js';
import { eventLines, progressLine, resultLines } from './verify-text.js';

/** The maximum number of lines about single entries, for each direction. */
const MAX_LISTED = 1_000;
/** How long the command waits for messages that a running process has not replicated yet. */
const PATIENCE_MS = 30_000;
const PROGRESS_MS = 5_000;

export async function verify(operator: Operator, directions: readonly Direction[]): ReturnType<Job['run']> {
  const verdicts: Verdict[] = [];
  for (const direction of directions) {
    try {
      verdicts.push(report(operator, direction, await compare(operator, direction)));
    } catch (error) {
      const doubt = messageOf(error);
      operator.report(direction, `cannot tell: ${doubt}`, { result: 'cannotTell', doubt });
      verdicts.push('cannotTell');
    }
  }
  return verdicts.includes('different') ? 'different' : verdicts.includes('cannotTell') ? 'cannotTell' : 'done';
}

async function compare(operator: Operator, direction: Direction): Promise<VerifyResult> {
  const { topic, repair: isRepairing, lastSeconds } = operator.operation;
  const { from, to, as, state, store } = direction;
  const processes = await state.membersOf(store);
  const [source, destination] = [operator.cluster(from), operator.cluster(to)];
  const config = await operator.withPolicies([source]);
  const access = { topic, name: `${config.subscriptionPrefix}.verify` };
  const { subscriptionPrefix } = config;
  const { compared: ports, repair } =
    as === undefined
      ? { compared: await auditPorts(source, destination, access), repair: repairPorts(source, destination, access) }
      : await movePorts({ move: { topic, from, to, as }, from: source, to: destination, subscriptionPrefix });
  const isRunning = processes.length > 0 && !(await state.paused(store)).has(undefined);
  const startMs = Date.now();
  let listed = 0;
  const onEvent = (event: VerifyEvent) => {
    for (const line of eventLines(event, direction)) if (++listed <= MAX_LISTED) operator.log(line);
  };
  let step: CompareStep = { step: 'source', done: 0, segments: 0 };
  let entries = 0;
  const progress = setInterval(
    () => operator.progress(`${topic}, ${from} -> ${to}: ${progressLine(step, entries, direction)}`),
    PROGRESS_MS,
  );
  const result = await verifyDirection(
    { ...ports, repair: isRepairing ? repair : undefined },
    {
      ...{ clock: systemClock, signal: sharedAbortController().signal, codecs: await defaultCodecs(), onEvent },
      ttlMs: as === undefined ? messageTtlSeconds(config, topic, from) * 1_000 : 0,
      sinceMs: lastSeconds === undefined ? undefined : startMs - lastSeconds * 1_000,
      senders: settingsFor(config, topic).directions.flatMap((pair) => (pair[1] === to ? pair[0] : [])),
      patienceMs: isRunning ? PATIENCE_MS : 0,
      onStep(next) {
        if (next.step !== step.step) entries = 0;
        step = next;
      },
      async pace(page) {
        entries += page.length;
      },
    },
  ).finally(() => clearInterval(progress));
  if (listed > MAX_LISTED) operator.log(`${plural(listed - MAX_LISTED, 'more line is', 'more lines are')} left out`);
  const isRepaired = isRepairing && result.repaired >= result.missing + result.changed;
  if (isRepaired && (await clearDifferences(ports.store, startMs, systemClock).catch(() => false))) {
    operator.report(direction, 'the audit no longer reports the differences that it has found so far');
  }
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
