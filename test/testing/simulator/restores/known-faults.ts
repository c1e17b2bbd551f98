/**
 * The faults of the product that a world with restores can meet, each with its whole condition. A run counts the worlds that meet one,
 * and goes on. Anything else fails the run.
 *
 * Most of them need a chunked message that is incomplete on the destination. That message holds back the cursor as well as the
 * watermark, so no new evidence is stored meanwhile.
 */
import type { RemoteSupport } from '../../../../src/supervisor/ports/index.js';

/** The names under which a run counts them. The last three are losses without a report, whose conditions are in `named-losses.ts`. */
export const KNOWN_FAULTS = {
  /**
   * Condition: The destination has windows. A message is written within a chunked message. The source is then
   * restored, which renames the producer, and after that the destination is restored.
   * Result: That message is stored twice.
   */
  underEarlierName: 'known fault: hidden copies through several restores',
  /**
   * Condition: The destination has windows, and the source does not keep the cursors. A cursor has gone back for a
   * restore of the destination. The source is restored before that cursor has caught up, which a chunked message or a
   * stopped process can delay.
   * Result: The messages after the cursor are stored twice.
   */
  rewoundCursor: 'known fault: a source that is restored while a restored remote heals',
  /**
   * Condition: The destination has windows. It merges segments while a chunked message is incomplete, and then prunes.
   * Result: A restore is reported that did not happen. If the source was restored before, the messages within the
   * chunked message can be stored twice.
   */
  looksRestored: 'known fault: a healthy remote looks restored',
  /**
   * Condition: The destination has windows, and a chunked message is incomplete or was given up. The destination is
   * restored, and prunes within a minute, which the manual forbids.
   * Result: A possible loss is reported although the floors could be checked.
   */
  earlyPruning: 'known fault: a pruning right after a restore amid chunks',
  /**
   * Condition: The destination is read back, keeps the cursors, and has pruned a segment. A chunked message is
   * incomplete at its restore, or was at the time of its backup.
   * Result: The search for the last copy finds none, so the messages of the pruned segment are stored twice.
   */
  unmovedCursor: 'known fault: a cursor that has not moved',
  /**
   * Condition: The destination has windows, and has pruned a segment with copies within a chunked message that was
   * given up. A restore removes those copies. The destination then reuses the ids of the undone segments, and prunes
   * them within a minute, which the manual forbids.
   * Result: The copies stay missing without a report. The manual warns of it.
   */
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
