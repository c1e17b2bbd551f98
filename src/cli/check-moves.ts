/** The plan of a move as text. */
import { describeItem, type InventoryItem, stopsCutover } from '../core/inventory/index.js';
import type { PlannedMove } from '../ports/index.js';
import { plural } from './status/index.js';

export function moveText(move: PlannedMove): string {
  const { topic, from, to, as, source, destination, createsDestination, isVerbatim, inventory } = move;
  const target = `${as} on ${to} (${destination}${createsDestination ? ', to be created' : ''})`;
  const title = `${topic} on ${from} (${source}) moves to ${target}, ${isVerbatim ? 'verbatim' : 're-batched'}`;
  const lines = FATES.flatMap((fate) => inventory.filter((item) => item.fate === fate)).map(lineOf);
  return [title, ...lines].join('\n  ');
}

const FATES = ['carried', 'harmless', 'leftBehind'];
const DUE = { start: 'will be carried first', cutover: 'will be carried at the cut-over' };

/** The findings explain what is left behind and not accepted. */
function lineOf(item: InventoryItem): string {
  const { fate, due, what, isAccepted } = item;
  if (fate !== 'leftBehind') return `${due === undefined ? fate : DUE[due]}: ${describeItem(item)}`;
  return isAccepted ? `left behind, as accepted: ${describeItem(item)}` : `left behind: ${what}`;
}

/** How the last line of a check without faults begins. */
export function verdictOf(moves: readonly PlannedMove[], replicates: boolean): string {
  const lacking = moves.filter(({ inventory }) => inventory.some(({ fate }) => fate === 'leftBehind'));
  if (lacking.length === 0)
    return `ready to ${moves.length === 0 ? 'replicate' : replicates ? 'replicate and move' : 'move'}`;
  const stopped = lacking.filter(({ inventory }) => inventory.some(stopsCutover)).length;
  const stops = stopped === 0 ? '' : `, and ${stopped} cannot be cut over yet`;
  return `${plural(lacking.length, 'move leaves', 'moves leave')} something behind${stops}. Copying can begin`;
}
