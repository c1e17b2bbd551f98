/** Says how much of a backlog a command drops. */
import type { Batch } from '../jobs.js';
import { plural } from '../status/index.js';

export const DROPPED = {
  destroys: 'dropped',
  totals: { dropped: (sum) => `${entries(sum)} not replicated` },
} as const satisfies Partial<Batch>;

/** Returns a clause for the line of a direction, which is empty if nothing is dropped. */
export function dropping(dropped: number | null, isDryRun: boolean): string {
  const count = dropped === null ? 'an unknown number of entries' : entries(dropped);
  return dropped === 0 ? '' : `; ${count} of the backlog ${isDryRun ? 'would' : 'will'} not be replicated`;
}

function entries(count: number): string {
  return plural(count, 'entry', 'entries');
}
