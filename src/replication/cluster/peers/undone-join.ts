/**
 * A failover can undo a join at the latest message. If the process ends too, the store has no trace of that join, and the next process
 * excludes the messages that were written since. Only the peer knows better, because the probes of a join name its id.
 */
import type { SourcePosition } from '../../../modules/entry/index.js';
import type { Join } from './state.js';

/** Two processes that join at one moment have two ids as well. A failover and a restart take longer. */
const SAME_MOMENT_MS = 1_000;
const ID = /^(\d{1,15})-(\d{1,15})$/;

/** Returns the position after which the peer was promised the messages, if `earlierId` names a join that the store has lost. */
export function owedAfter(join: Join, earlierId: string | undefined): SourcePosition | undefined {
  const own = partsOf(join.id);
  const earlier = partsOf(earlierId ?? '');
  if (own === undefined || earlier === undefined || own.atMs - earlier.atMs < SAME_MOMENT_MS) return undefined;
  // A store without a record is new, and has promised nothing.
  if (own.revision === 0) return undefined;
  // A stored join raises the revision, and so does the removal that must follow it.
  const isLost = !join.isRejoin || earlier.revision >= own.revision;
  // Positions begin with the time.
  return isLost ? { ledgerId: BigInt(earlier.atMs), entryId: 0n } : undefined;
}

function partsOf(id: string): { readonly revision: number; readonly atMs: number } | undefined {
  const [, revision, atMs] = ID.exec(id) ?? [];
  return atMs === undefined ? undefined : { revision: Number(revision), atMs: Number(atMs) };
}
