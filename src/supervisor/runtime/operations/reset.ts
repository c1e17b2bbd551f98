/** Forgets what was sent in a direction, while its replicators are halted. */
import type { DirectionOperations, KeptBacklog, NamedDirection } from '../../ports/private/index.js';
import type { ChangedDirection } from './types.js';

export function changed({ from, to, as }: NamedDirection, backlog: KeptBacklog): ChangedDirection {
  const dropped = backlog === 'unknown' ? null : backlog === 'none' ? 0 : backlog;
  return { from, to, ...(as === undefined ? {} : { as }), dropped };
}

export async function resetDirection(
  operations: DirectionOperations,
  direction: NamedDirection,
  { startAt, isDryRun }: { readonly startAt: 'earliest' | 'latest' | undefined; readonly isDryRun: boolean },
): Promise<ChangedDirection> {
  const stored = operations.direction(direction);
  const count = async () => changed(direction, startAt === 'latest' ? await stored.backlog() : 0);
  if (isDryRun) return count();
  return stored.whileHalted(async () => {
    const result = await count();
    await stored.reset(startAt);
    return result;
  });
}
