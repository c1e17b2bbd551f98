/** Says how much of a backlog a command drops. */
import type { StoredDirection } from '../../adapters/pulsar/cluster/index.js';
import type { Batch, Facts } from '../jobs.js';
import { plural } from '../status/index.js';

export const DROPPED = {
  destroys: 'dropped',
  totals: { dropped: (sum) => `${entries(sum)} not replicated` },
} as const satisfies Partial<Batch>;

/** Returns a clause for the line of a direction, which is empty if nothing is dropped, and the count as a fact. */
export function dropping(
  backlog: Awaited<ReturnType<StoredDirection['backlog']>>,
  isDryRun: boolean,
): { readonly clause: string; readonly facts: Facts } {
  const dropped = backlog === 'unknown' ? null : backlog === 'none' ? 0 : backlog;
  const count = dropped === null ? 'an unknown number of entries' : entries(dropped);
  const clause = dropped === 0 ? '' : `; ${count} of the backlog ${isDryRun ? 'would' : 'will'} not be replicated`;
  return { clause, facts: { dropped } };
}

function entries(count: number): string {
  return plural(count, 'entry', 'entries');
}
