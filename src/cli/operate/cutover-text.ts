/** Prints the result of `cutover` for one topic, and what the operator must do with its applications. */
import { describeItem, type InventoryItem, leftBehindLines } from '../../core/inventory/index.js';
import type { CutoverRecord } from '../../ports/index.js';
import { type MemberResult, restartAdvice } from '../../runtime/index.js';
import { plural } from '../status/index.js';
import type { Moved } from './cutover-group.js';
import type { Operator } from './operator.js';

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
    `${isDryRun ? 'would lift' : 'lifted'} the fence. Producers and consumers continue on the source${again}${restartAdvice({ endedProducers })}`,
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
  if (terminate)
    operator.report(move, `${isDryRun ? 'would terminate' : 'terminated'} the source, which cannot be undone`);
  operator.announce('cutover', move);
  return 'done';
}

export function clientLines(clients: readonly InventoryItem[]): readonly string[] {
  if (clients.length === 0) return ['no client is connected'];
  return clients.map((item) => `${item.isAccepted ? 'as accepted, ' : ''}${describeItem(item)}`);
}

function* resultLines(
  result: MemberResult,
  { to, as }: Moved,
  isDryRun: boolean,
  keepsClients: boolean,
): Iterable<string> {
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
    yield isDryRun ? `would send the running clients to ${to}` : `the clients can continue on ${to}`;
    return;
  }
  yield isDryRun
    ? 'would stop the producers of the source'
    : `the producers of the source were stopped ${(fencedMs / 1_000).toFixed(1)} s ago. Start producers and consumers on ${as} on ${to} now`;
}
