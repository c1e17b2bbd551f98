/**
 * The faults of the product that a world with restores can meet, each with its whole condition. A run counts the worlds that meet one,
 * and goes on. Anything else fails the run. `docs/internals/restores.md` describes these faults.
 */
import type { RemoteSupport } from '../../../src/ports/index.js';

/** The names under which a run counts them. The last four are losses without a report, whose conditions are in `named-losses.ts`. */
export const KNOWN_FAULTS = {
  underEarlierName: 'known fault: hidden copies through several restores',
  rewoundCursor: 'known fault: a source that is restored while a restored remote heals',
  looksRestored: 'known fault: a healthy remote looks restored',
  earlyPruning: 'known fault: a pruning right after a restore amid chunks',
  unmovedCursor: 'known fault: a cursor that has not moved',
  hidden: 'known fault, without a report: pruned copies within a chunked message, and a pruning right after a restore',
  always: 'known fault, without a report: lost copies from between two restores of the source',
  deleted: 'known fault, without a report: deleted messages at reused positions',
} as const;

export type KnownFault = keyof typeof KNOWN_FAULTS;

/** The facts about a world so far. */
export interface WorldFacts {
  readonly dedup: RemoteSupport['dedup'];
  readonly areCursorsOnRemote: boolean;
  readonly isSourceRestored: boolean;
  /** The remote has merged segments while a chunked message was unfinished, and has pruned since. */
  readonly hasPrunedMergeAmidChunks: boolean;
  /** After a chunked message that is unfinished or given up, the remote has pruned within a minute of its restore. */
  readonly hasPrunedEarlyAfterChunks: boolean;
  /** A chunked message was unfinished at a restore of the remote, or at the time of its backup. */
  readonly isRestoredAmidChunks: boolean;
}

/** The facts about a message that the remote has stored twice. */
export interface DuplicateFacts {
  /** It is a chunk, or its source segment had an unfinished chunked message when it was written. */
  readonly isWithinChunks: boolean;
  /** The source was restored after the message was written, and the remote after that. */
  readonly precedesBothRestores: boolean;
  /** At a restore of the source, its cursor had gone back for a restore of the remote, and had not passed it again. */
  readonly wasBeingResent: boolean;
  /** A segment that the remote has pruned had a copy. */
  readonly wasPruned: boolean;
}

export function faultOfDuplicate(world: WorldFacts, message: DuplicateFacts): KnownFault | undefined {
  if (world.dedup === 'readBack')
    return world.areCursorsOnRemote && world.isRestoredAmidChunks && message.wasPruned ? 'unmovedCursor' : undefined;
  if (message.isWithinChunks && message.precedesBothRestores) return 'underEarlierName';
  if (message.wasBeingResent) return 'rewoundCursor';
  // Under a new producer name, the window accepts what the false report sends again.
  return message.isWithinChunks && world.isSourceRestored ? faultOfFalseRestore(world) : undefined;
}

/** For a reported restore of the remote that did not happen. */
export function faultOfFalseRestore(world: WorldFacts): KnownFault | undefined {
  return world.dedup === 'window' && world.hasPrunedMergeAmidChunks ? 'looksRestored' : undefined;
}

/** For a report that the remote has pruned a segment before its copies were checked, although the remote has floors. */
export function faultOfUnchecked(world: WorldFacts): KnownFault | undefined {
  return world.dedup === 'window' && world.hasPrunedEarlyAfterChunks ? 'earlyPruning' : undefined;
}
