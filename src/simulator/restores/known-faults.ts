/**
 * The faults of the product that a world with restores can meet, each with its whole condition. A run counts the worlds that meet one,
 * and goes on. Anything else fails the run. `docs/internals/restores.md` describes these faults.
 */
import type { RemoteSupport } from '../../ports/index.js';

/** The names under which a run counts them. The last four are losses without a report, whose conditions are in `named-losses.ts`. */
export const KNOWN_FAULTS = {
  underEarlierName:
    'known fault: copies within a chunked message are repeated after restores of the source and the remote',
  unmovedCursor: 'known fault: the copies of a pruned segment are repeated after a restore amid chunks',
  earlyPruning: 'known fault: a pruning right after a restore amid chunks is reported as unchecked',
  hidden: 'known fault: a restore loses copies within a chunked message that is given up',
  always: 'known fault: a restore loses copies from between two restores of the source',
  deleted: 'known fault: restores of both clusters lose deleted messages at reused positions',
  pruned: 'known fault: a restore loses the copies of a pruned segment whose successors have sent nothing',
} as const;

export type KnownFault = keyof typeof KNOWN_FAULTS;

/** The facts about a message that the remote has stored twice. */
export interface DuplicateFacts {
  readonly dedup: RemoteSupport['dedup'];
  readonly areCursorsOnRemote: boolean;
  /** It is a chunk, or its source segment had an unfinished chunked message when it was written. */
  readonly isWithinChunks: boolean;
  /** The source was restored after the message was written, and the remote after that. */
  readonly precedesBothRestores: boolean;
  /** A segment that the remote has pruned had a copy. */
  readonly wasPruned: boolean;
  /** The remote got a backup from a time when a chunked message was unfinished. */
  readonly hasBackupAmidChunks: boolean;
}

export function faultOfDuplicate(facts: DuplicateFacts): KnownFault | undefined {
  if (facts.dedup === 'window')
    return facts.isWithinChunks && facts.precedesBothRestores ? 'underEarlierName' : undefined;
  return facts.areCursorsOnRemote && facts.wasPruned && facts.hasBackupAmidChunks ? 'unmovedCursor' : undefined;
}

/** The facts about a report that the remote has pruned a segment before its copies were checked. */
export interface UncheckedFacts {
  readonly dedup: RemoteSupport['dedup'];
  /** The remote has pruned a segment within a minute of its restore, which the manual forbids. */
  readonly hasPrunedEarly: boolean;
  /** Before that pruning, a chunked message was unfinished or given up. */
  readonly hadUnfinishedChunks: boolean;
}

export function faultOfUnchecked({
  dedup,
  hasPrunedEarly,
  hadUnfinishedChunks,
}: UncheckedFacts): KnownFault | undefined {
  return dedup === 'window' && hasPrunedEarly && hadUnfinishedChunks ? 'earlyPruning' : undefined;
}
