/** No replicator sends the copies of a move on, so a standby lacks them. They are the first entries of their topic. */
import { hasReached, type SourcePosition } from '../../../modules/entry/index.js';

/** The copies of a move name their source as `CLUSTER:TENANT/NAMESPACE/TOPIC`. */
export function isMoveOrigin(replicatedFrom: string | undefined): boolean {
  return replicatedFrom !== undefined && /:[^/]+\/[^/]+\//.test(replicatedFrom);
}

/** The last position of each ledger of a segment. */
type Ledgers = readonly SourcePosition[];

/** The number of stored entries up to a position. */
export function entriesUpTo(ledgers: Ledgers, position: SourcePosition | undefined): number {
  let count = 0n;
  for (const last of ledgers) {
    if (hasReached(position, last)) count += last.entryId + 1n;
    else if (position?.ledgerId === last.ledgerId) count += position.entryId + 1n;
  }
  return Number(count);
}

interface SegmentBacklog {
  readonly backlog: number;
  readonly acknowledgedUpTo?: SourcePosition | undefined;
  readonly cumulativeConsumer?: string | undefined;
}

/** Estimates the moved entries in a backlog. Undefined if its size allows none, but nothing shows that it has only the newest entries. */
export function movedInBacklog(
  ledgers: Ledgers,
  lastMoved: SourcePosition,
  { backlog, acknowledgedUpTo, cumulativeConsumer }: SegmentBacklog,
): number | undefined {
  const moved = entriesUpTo(ledgers, lastMoved);
  if (moved === 0 || backlog === 0) return 0;
  if (acknowledgedUpTo !== undefined)
    return Math.max(0, Math.min(backlog, moved - entriesUpTo(ledgers, acknowledgedUpTo)));
  const later = entriesUpTo(ledgers, ledgers.at(-1)) - moved;
  if (backlog > later) return Math.min(moved, backlog - later);
  return cumulativeConsumer === undefined ? undefined : 0;
}
