/** The text of `check` about a move. */
import type { PlannedMove } from '../ports/index.js';

export function moveText({
  topic,
  from,
  to,
  as,
  source,
  destination,
  createsDestination,
  isVerbatim,
}: PlannedMove): string {
  const target = `${as} on ${to} (${destination}${createsDestination ? ', to be created' : ''})`;
  return `${topic} on ${from} (${source}) moves to ${target}, ${isVerbatim ? 'verbatim' : 're-batched'}`;
}
