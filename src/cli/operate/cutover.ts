/** The command `cutover`: ends a move, or undoes that, and prints what the operator must do with the applications. */
import { isConfiguredMove, listTopics, movePorts } from '../../adapters/pulsar/cluster/index.js';
import { messageOf } from '../../core/errors.js';
import { leftBehindLines } from '../../core/inventory/index.js';
import {
  configuredMove,
  isPattern,
  matches,
  movedNamespaces,
  moveOf,
  namespaceOf,
} from '../../core/selection/index.js';
import { defaultCodecs } from '../../platform/index.js';
import type { CutoverPorts } from '../../ports/index.js';
import { type CutoverResult, cutOver, restartAdvice, undoCutover } from '../../runtime/index.js';
import { NotApplicable } from '../jobs.js';
import { plural } from '../status/index.js';
import { namedAmong } from '../targets.js';
import type { Direction, Operator } from './operator.js';
import { retryTopicsAmong } from './retry-topics.js';
import type { Session } from './session.js';

type Moved = Direction & { readonly as: string };

export async function cutover(
  operator: Operator,
  directions: readonly Direction[],
  signal: AbortSignal,
): Promise<'done' | 'unchanged'> {
  const { config, operation } = operator;
  const { topic } = operation;
  const move = directions.find((one): one is Moved => isConfiguredMove(config, { ...one, topic }));
  if (move === undefined) {
    if (operation.undo || moveOf(config.moves ?? new Map(), topic) === undefined)
      throw new NotApplicable('the configuration has no move of it that has begun');
    throw new Error(`no move of it has begun${(await refusalOf(operator)) ?? '. isthmus check says why'}`);
  }
  const { moves = new Map() } = config;
  const ends = { moves: () => moves, from: operator.cluster(move.from), to: operator.cluster(move.to) };
  const { cutover: ports } = await movePorts({
    move: configuredMove(moves, { ...move, topic }) ?? { ...move, topic },
    ...ends,
    subscriptionPrefix: config.subscriptionPrefix,
  });
  try {
    return await (operation.undo ? undo(operator, move, ports) : perform(operator, move, ports, signal));
  } catch (error) {
    throw new Error(messageOf(error).replace(/force the (cut-over|undo)/, 'add --force'));
  }
}

/** Returns the named topics that the configuration moves, whether or not their moves have begun. */
export async function topicsToCutOver({ call, config, clusters, leftOut }: Session): Promise<readonly string[]> {
  const { moves } = config;
  if (moves === undefined || call.undo) return [];
  const lists = [...clusters.values()].flatMap(({ name, admin }) =>
    movedNamespaces(moves, name)
      .filter((namespace) => call.all || matches(namespaceOf(call.topic ?? ''), namespace))
      .map(async (namespace) => {
        try {
          return (await listTopics(admin, namespace)).filter((topic) => moveOf(moves, topic)?.from === name);
        } catch (error) {
          leftOut.push(`topics of ${namespace} whose move has not begun are left out: ${messageOf(error)}`);
          return [];
        }
      }),
  );
  const named = [...moves.keys()].filter((entry) => !isPattern(entry));
  return namedAmong(call, [...named, ...(await Promise.all(lists)).flat()]);
}

/** The end of a sentence that says why the running processes refuse a move; undefined if none does. */
async function refusalOf({ session, operation }: Operator): Promise<string | undefined> {
  const problems = (await session.statuses()).flatMap((status) => status.problems ?? []);
  const refusal = problems.find(({ code, place }) => code === 'moveRefused' && place.topic === operation.topic);
  return refusal && `: ${refusal.cause}. Remedy: ${refusal.remedy}`;
}

async function undo(operator: Operator, move: Moved, ports: CutoverPorts): Promise<'done' | 'unchanged'> {
  const { isDryRun, operation } = operator;
  const { endedProducers = [] } = (await ports.load()) ?? {};
  const before = await undoCutover(ports, { isDryRun, isForced: operation.force });
  if (before === undefined) {
    operator.report(move, 'there is no cut-over to undo', { before: null });
    return 'unchanged';
  }
  const again =
    before === 'done' ? ', and get the messages again that they have acknowledged only on the destination' : '';
  operator.report(
    move,
    `${isDryRun ? 'would lift' : 'lifted'} the fence. Producers and consumers continue on the source${again}${restartAdvice({ endedProducers })}`,
    { before, endedProducers },
  );
  operator.announce('cutover --undo', move);
  return 'done';
}

async function perform(operator: Operator, move: Moved, ports: CutoverPorts, signal: AbortSignal): Promise<'done'> {
  const { isDryRun, operation } = operator;
  const { topic, force, terminate } = operation;
  const { state, store } = move;
  if ((await state.membersOf(store)).length === 0)
    throw new Error(`no process runs the move${(await refusalOf(operator)) ?? '. Start isthmus run first'}`);
  if ((await state.paused(store)).size > 0)
    throw new Error(`the move is paused. To continue: ${operator.suggest(['resume', topic])}`);
  const result = await cutOver(ports, {
    ...{ codecs: await defaultCodecs(), isDryRun, isForced: force, terminates: terminate, signal },
    onStep: (text) => operator.progress(`${topic}: ${text}`),
  });
  const terminated = terminate && result.before !== 'terminated' ? 1 : 0;
  operator.output.add({
    from: move.from,
    to: move.to,
    as: move.as,
    ...result,
    before: result.before ?? null,
    terminated,
  });
  const hasRetries = retryTopicsAmong(operator.session.topics, [topic]).length > 0;
  const start = hasRetries ? 'when its retry and dead-letter topics are cut over too' : 'now';
  for (const line of resultLines(result, move, isDryRun, start)) operator.report(move, line);
  if (terminate)
    operator.report(move, `${isDryRun ? 'would terminate' : 'terminated'} the source, which cannot be undone`);
  operator.announce('cutover', move);
  return 'done';
}

function* resultLines(result: CutoverResult, { to, as }: Moved, isDryRun: boolean, start: string): Iterable<string> {
  const { before, compared, overridden, subscriptions, fencedMs = 0 } = result;
  for (const reason of overridden) yield `forced: ${reason}`;
  if (before === 'done' || before === 'terminated') {
    yield 'the cut-over is done already';
    if (compared > 0)
      yield `${plural(compared, 'message')} reached the source after it. The copies may be out of order`;
    return;
  }
  const lacking = leftBehindLines(result.leftBehind);
  yield `${plural(compared, 'message')} compared${overridden.length + lacking.length === 0 ? ', all equal' : ''}`;
  yield* lacking;
  for (const { name, consumers, backlog, transfer } of subscriptions) {
    const stop = consumers > 0 ? `, after its ${plural(consumers, 'consumer has', 'consumers have')} stopped` : '';
    yield transfer === undefined
      ? `would move the subscription ${name} with ${plural(backlog, 'entry', 'entries')} left${stop}`
      : `the subscription ${name} continues with ${plural(transfer.remaining, 'message')}, and all later ones`;
  }
  if (subscriptions.length === 0) yield 'the source has no subscription to move';
  yield isDryRun
    ? 'would stop the producers of the source'
    : `the producers of the source were stopped ${(fencedMs / 1_000).toFixed(1)} s ago. Start producers and consumers on ${as} on ${to} ${start}`;
}
