/** The whole plan of one move as text, and the last line of `check`. */
import { describeItem, type InventoryItem, stopsCutover } from '../../../../supervisor/core/inventory/index.js';
import type { PlannedMove } from '../../../../supervisor/ports/index.js';
import { plural } from '../../status/index.js';

export function titleOf({
  topic,
  from,
  to,
  as,
  source,
  destination,
  createsDestination,
  isVerbatim,
}: PlannedMove): string {
  const target = `${as === topic ? '' : `${as} on `}${to} (${destination}${createsDestination ? ', to be created' : ''})`;
  return `${topic} on ${from} (${source}) moves to ${target}, ${isVerbatim ? 'verbatim' : 're-batched'}`;
}

export function moveText(move: PlannedMove): string {
  const items = FATES.flatMap((fate) => move.inventory.filter((item) => item.fate === fate));
  // The findings explain what is left behind and not accepted.
  const textOf = (item: InventoryItem) =>
    item.fate === 'leftBehind' && !item.isAccepted ? item.what : describeItem(item);
  const lines = items.map((item) => `${headingOf(item)}: ${textOf(item)}`);
  const when = move.clients?.length ? 'only with --keep-clients: ' : '';
  const clients = move.clients ? clientLines(move.clients).map((line) => when + line) : [];
  return [titleOf(move), ...lines, ...clients].join('\n  ');
}

export function clientLines(clients: readonly InventoryItem[]): readonly string[] {
  if (clients.length === 0) return ['no client is connected'];
  return clients.map((item) => `${item.isAccepted ? 'as accepted, ' : ''}${describeItem(item)}`);
}

const FATES = ['carried', 'harmless', 'leftBehind'];
const DUE = { start: 'will be carried first', cutover: 'will be carried at the cut-over' };

export function headingOf({ fate, due, isAccepted }: InventoryItem): string {
  if (fate === 'leftBehind') return `left behind${isAccepted ? ', as accepted' : ''}`;
  return due === undefined ? fate : DUE[due];
}

export function hasUnreadPolicies({ inventory }: PlannedMove): boolean {
  return inventory.some(({ kind, name }) => kind === 'unknown' && name === 'unreadPolicies');
}

/** How the last line of a check without faults begins. */
export function verdictOf(moves: readonly PlannedMove[], replicates: boolean): string {
  const lacking = moves.filter(({ inventory }) => inventory.some(({ fate }) => fate === 'leftBehind'));
  if (moves.length === 0) return `ready to ${replicates ? 'replicate' : 'run'}`;
  if (lacking.length === 0) return `ready to ${replicates ? 'replicate and move' : 'move'}`;
  const stopped = lacking.filter(({ inventory }) => inventory.some(stopsCutover)).length;
  const stops = stopped === 0 ? '' : `, and ${stopped} cannot be cut over yet`;
  const begins = moves.some(({ stage }) => stage === undefined) ? '. Copying can begin' : '';
  return `${plural(lacking.length, 'move leaves', 'moves leave')} something behind${stops}${begins}`;
}

/** The command that comes next for all these moves, without their topics. Undefined until all have begun. */
export function nextStep(moves: readonly PlannedMove[]): readonly string[] | undefined {
  if (moves.length === 0 || moves.some(({ stage }) => stage === undefined)) return undefined;
  if (moves.every(({ stage }) => stage === 'terminated')) return ['end', '--dry-run'];
  return [
    'cutover',
    moves.some(({ stage }) => stage === 'copying' || stage === 'fencing') ? '--dry-run' : '--terminate',
  ];
}
