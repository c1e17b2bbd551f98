/** Prints the result of `cutover`: for each topic, or once for the whole group. */

import { isFault } from '../../../../supervisor/core/health/index.js';
import { leftBehindLines, withoutItems } from '../../../../supervisor/core/inventory/index.js';
import type { CutoverRecord } from '../../../../supervisor/ports/index.js';
import { listed, type MemberResult, restartAdvice } from '../../../../supervisor/runtime/index.js';
import { checkMoves, PulsarConnection } from '../../../adapter/cluster/index.js';
import { type Brief, oneLine, type Result } from '../../jobs.js';
import type { Operator } from '../../operate/operator.js';
import type { Session } from '../../operate/session.js';
import type { Print } from '../../output.js';
import { grouped, plural, unclosedText } from '../../status/index.js';
import { clientLines } from '../check/check-moves.js';
import { obstacleLines, planLines, wrapped } from '../check/plan-text.js';
import type { Moved } from './cutover-group.js';

export function reportUndo(operator: Operator, move: Moved, record: CutoverRecord | undefined): 'done' | 'unchanged' {
  const { isDryRun } = operator;
  const { stage: before, endedProducers = [] } = record ?? {};
  if (before === undefined) {
    operator.report(move, 'there is no cut-over to undo', { before: null });
    return 'unchanged';
  }
  const again =
    before === 'done' ? ', and get the messages again that they have acknowledged only on the destination' : '';
  operator.report(
    move,
    `${isDryRun ? 'would lift' : 'lifted'} the fence. Producers and consumers can use the source again${again}${restartAdvice({ endedProducers })}`,
    { before, endedProducers },
  );
  operator.announce('cutover --undo', move);
  return 'done';
}

export function reportCutover(operator: Operator, move: Moved, result: MemberResult, keepsClients: boolean): 'done' {
  const {
    isDryRun,
    operation: { terminate },
  } = operator;
  const terminated = terminate && result.before !== 'terminated' ? 1 : 0;
  operator.output.add({
    from: move.from,
    to: move.to,
    as: move.as,
    ...result,
    before: result.before ?? null,
    terminated,
  });
  for (const line of resultLines(result, move, isDryRun, keepsClients)) operator.report(move, line);
  if (terminate) operator.report(move, terminationText(isDryRun));
  operator.announce('cutover', move);
  return 'done';
}

function* resultLines(
  result: MemberResult,
  { to, as }: Moved,
  isDryRun: boolean,
  keepsClients: boolean,
): Iterable<string> {
  const { before, compared, overridden, subscriptions, fencedMs = 0 } = result;
  for (const reason of overridden) yield `forced: ${reason}`;
  if (isDone(before)) {
    yield 'the cut-over is done already';
    if (compared > 0)
      yield `${plural(compared, 'message')} reached the source after it. The copies may be out of order`;
    return;
  }
  yield comparedText([result]);
  yield* leftBehindLines(result.leftBehind);
  for (const { name, consumers, backlog, transfer } of subscriptions) {
    const stop =
      consumers > 0 && !keepsClients
        ? `, after its ${plural(consumers, 'consumer has', 'consumers have')} stopped`
        : '';
    yield transfer === undefined
      ? `would move the subscription ${name} with ${plural(backlog, 'entry', 'entries')} left${stop}`
      : `the subscription ${name} continues with ${plural(transfer.remaining, 'message')}, and all later ones`;
  }
  if (subscriptions.length === 0) yield 'the source has no subscription to move';
  if (keepsClients) {
    yield* isDryRun ? clientLines(result.clients) : leftBehindLines(result.clients);
    if (isDryRun) yield `would send the running clients to ${to}`;
    return;
  }
  yield isDryRun ? 'would stop the producers of the source' : startText(fencedMs, `${as} on ${to}`);
}

function isDone(before: unknown): boolean {
  return before === 'done' || before === 'terminated';
}

function comparedText(results: readonly MemberResult[]): string {
  const isEqual = results.every(({ overridden }) => overridden.length === 0);
  return `${plural(sum(results.map(({ compared }) => compared)), 'message')} compared${isEqual ? ', all equal' : ''}`;
}

function startText(fencedMs: number, place: string): string {
  return `the producers of the source were stopped ${(fencedMs / 1_000).toFixed(1)} s ago. Start producers and consumers on ${place} now`;
}

function terminationText(isDryRun: boolean): string {
  return `${isDryRun ? 'would terminate' : 'terminated'} the source, which cannot be undone`;
}

function sum(counts: readonly number[]): number {
  return counts.reduce((all, count) => all + count, 0);
}

/** Prints the plan after a dry run or a refusal, and then each result and each failure once. */
export function briefly(session: Session, group: readonly string[], print: Print): Brief {
  const { call } = session;
  const keepsClients = call['keep-clients'] || call['switch-address'] !== undefined;
  return async (results, summary) => {
    const failed = results.filter(({ outcome }) => outcome === 'failed');
    const isRefused = failed.some(({ failure = '' }) => withoutItems(failure) !== failure);
    const fresh = results.filter(({ results: [facts] }) => !call.undo && facts !== undefined && !isDone(facts.before));
    const isPlanned = isRefused || (call['dry-run'] && !call.undo && fresh.length + failed.length > 0);
    const { plan, fault } = isPlanned ? await planOf(session, group) : {};
    const obstacles = plan === undefined ? [] : obstacleLines(plan.moves, keepsClients);
    const isSummed = fresh.length > (call['dry-run'] ? 0 : 1);
    const lines = [
      ...(plan === undefined ? [] : planLines(plan.moves, plan.findings, keepsClients)),
      ...(isSummed ? groupLines(fresh, session, keepsClients).flatMap(wrapped) : []),
      ...onceEach(results.filter((one) => !isSummed || !fresh.includes(one))),
    ];
    for (const line of lines) print.log(line);
    // Only the cut-over itself can find that the destination refuses something, and the plan then lacks that reason.
    const accepting = obstacles.join(' ');
    const isShown = (failure: string) =>
      /accept: \[([^\]]*)\]/
        .exec(failure)?.[1]
        ?.split(', ')
        .every((entry) => accepting.includes(entry)) ?? false;
    const isEcho = ({ failure = '' }: Result) => {
      const [, advice] = /^its group has failed.*?(?:\. (.*))?$/s.exec(failure) ?? [];
      const isTold = (other: Result) =>
        !other.failure?.startsWith('its group') && other.failure?.endsWith(advice ?? '');
      return failure.startsWith('its group has failed') && failed.some(isTold);
    };
    const textOf = ({ failure = '' }: Result) => (isShown(failure) ? withoutItems(failure) : failure);
    for (const same of grouped(
      failed.filter((one) => !isEcho(one)),
      textOf,
    ))
      print.error(oneLine(`${topicsOf(same)}: ${textOf(same[0])}`));
    for (const line of obstacles) print.log(line);
    if (failed.length > 0) return;
    if (fault !== undefined)
      print.error(oneLine(`warning: the plan cannot be shown, so run isthmus check: ${fault.where}: ${fault.what}`));
    if (call['dry-run'] && fresh.length > 0) print.log(`next: ${withoutDryRun(session)}`);
    else if (summary !== undefined) print.log(summary);
  };
}

/** There is no plan if a move cannot be checked. The fault says why. */
async function planOf({ config, clusters }: Session, group: readonly string[]) {
  const connections = [...clusters].flatMap(([name, one]) =>
    one instanceof PulsarConnection ? [[name, one] as const] : [],
  );
  const plan = await checkMoves(config, new Map(connections), group);
  const fault = plan.findings.find(isFault);
  return { plan: plan.moves.length === 0 || fault !== undefined ? undefined : plan, fault };
}

function groupLines(results: readonly Result[], { call }: Session, keepsClients: boolean): readonly string[] {
  const all = results.map(({ job, results: [facts] }) => ({
    ...(facts as unknown as MemberResult & Moved),
    topic: job.topic,
  }));
  const forced = all.flatMap(({ topic, overridden }) => overridden.map((reason) => `${topic}: forced: ${reason}`));
  const termination = call.terminate ? [terminationText(call['dry-run'])] : [];
  if (call['dry-run']) return [...forced, comparedText(all), ...termination];
  const remaining = all.flatMap(({ subscriptions }) => subscriptions.map(({ transfer }) => transfer?.remaining ?? 0));
  const lacking = all.flatMap(({ topic, leftBehind }) => leftBehindLines(leftBehind).map((line) => ({ topic, line })));
  return [
    ...forced,
    comparedText(all),
    ...grouped(lacking, ({ line }) => line).map(
      (same) =>
        `${listed(
          same.map(({ topic }) => topic),
          1,
        )}: ${same[0].line}`,
    ),
    `${plural(remaining.length, 'subscription continues', 'subscriptions continue')} with ${plural(sum(remaining), 'message')}, and all later ones`,
    ...(keepsClients
      ? []
      : [
          startText(
            all[0]?.fencedMs ?? 0,
            listed(
              all.map(({ to }) => to),
              all.length,
            ),
          ),
        ]),
    ...termination,
  ];
}

/** Joins the lines that differ only in their topic. */
function onceEach(results: readonly Result[]): readonly string[] {
  const lines = results.flatMap((result) =>
    result.lines.map((line) => ({ ...result, line: line.replace(result.job.topic, '') })),
  );
  return grouped(lines, ({ line }) => line).map((same) => oneLine(topicsOf(same)) + same[0].line);
}

function topicsOf(results: readonly Result[]): string {
  return listed(
    results.map(({ job }) => job.topic),
    1,
  );
}

/** What remains to do once the topics are cut over. Undefined after an undo, and after a dry run of a step that is still due. */
export function nextStep({ call }: Session, results: readonly Result[]): string | undefined {
  const stages = results.flatMap(({ results: facts }) => facts.map(({ before }) => before));
  const open = stages.filter((before) => before !== 'terminated').length;
  const isDue = call['dry-run'] && (call.terminate ? open > 0 : !stages.every(isDone));
  if (call.undo || isDue || stages.length === 0) return undefined;
  const topics = call.all ? ['--all'] : call.topics;
  if (open > 0 && !call.terminate)
    return unclosedText(open, call.suggest(['cutover', ...topics, '--terminate'], !call.encoded));
  const ends = topics.map((topic) => call.suggest(['end', topic], !call.encoded));
  return `next: remove the move${stages.length > 1 ? 's' : ''} from the configuration (if none is left, write moves: {}), and then run: ${ends.join('; ')}`;
}

function withoutDryRun({ call }: Session): string {
  const flags = (['keep-clients', 'terminate', 'force'] as const).flatMap((flag) => (call[flag] ? `--${flag}` : []));
  const program = call['switch-address'] === undefined ? [] : ['--switch-address', call['switch-address']];
  return call.suggest(['cutover', ...(call.all ? ['--all'] : call.topics), ...program, ...flags], !call.encoded);
}
