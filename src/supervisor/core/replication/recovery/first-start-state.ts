/** The states of one source segment during a first start, and the steps between them. `first-start.ts` has the three facts of the proof. */
import type { CursorRecord } from '../cursor/cursor-record.js';
import type { Takeover } from './first-start.js';

/**
 * - `unproven`: nothing is known, and no survey is due. The segment searches for its copies.
 * - `surveyDue`: the remote must be read before the first producer opens. The result is `foundNoCopy` or `unproven`.
 * - `foundNoCopy`: the first fact holds. The segment searches, and passes that fact on in its cursor.
 * - `wentFurther`: the segment has also stored a send in this process. That is the second fact for its children.
 * - `unsent`: all three facts hold. Only in this state does the segment skip its search.
 */
export type FirstStartState = 'unproven' | 'surveyDue' | 'foundNoCopy' | 'wentFurther' | 'unsent';

/**
 * True if no process has sent an entry of the segment since the cursors began, because each process stores a checkpoint before it
 * sends. A segment without a stored cursor has none, and neither has the cursor of a process that stopped during its survey.
 */
export function isFirstSearch(
  dedup: 'window' | 'readBack',
  { readBack, stepBack, checkpoints }: CursorRecord,
): boolean {
  return dedup === 'readBack' && readBack === undefined && stepBack === undefined && checkpoints.size === 0;
}

export interface LoadedFacts {
  readonly isFirst: boolean;
  /** The field `firstStart` of the segment's own cursor. */
  readonly stored: CursorRecord['firstStart'];
  /** True if the source has sealed segments. Only their children can use a survey. */
  readonly hasSealed: boolean;
}

export function stateWhenLoaded({ isFirst, stored, hasSealed }: LoadedFacts): FirstStartState {
  // A restore may have brought this cursor back, so the segment must show again that it has to send.
  if (stored !== undefined) return 'foundNoCopy';
  return isFirst && hasSealed ? 'surveyDue' : 'unproven';
}

/** The facts from after the parents were drained. */
export interface StartFacts {
  /** The proof in the stored cursors, see `firstStartOf`. */
  readonly shown: CursorRecord['firstStart'];
  /** Undefined if the segment had a cursor when this process took it up. */
  readonly takeover: Takeover | undefined;
  /** True if the segment has a stored cursor now. An earlier owner can have written it after the takeover. */
  readonly hasCursor: boolean;
}

export function stateAtStart(state: FirstStartState, { shown, takeover, hasCursor }: StartFacts): FirstStartState {
  // The store has lost the proof, or reports a restore.
  if (shown === undefined) return state === 'surveyDue' ? state : 'unproven';
  // A segment that must search passes only the survey on to its children, until it sends.
  return shown === 'wentFurther' && takeover === 'beforeStart' && !hasCursor ? 'unsent' : 'foundNoCopy';
}

/** A stored send proves nothing without the survey, because the remote may have deleted an earlier copy. */
export function stateAfterSend(state: FirstStartState): FirstStartState {
  return state === 'foundNoCopy' ? 'wentFurther' : state;
}

/** The field `firstStart` of the segment's cursor. An unsent segment passes on the facts of its parent. */
export function proofOf(state: FirstStartState): CursorRecord['firstStart'] {
  if (state === 'unsent') return 'wentFurther';
  return state === 'foundNoCopy' || state === 'wentFurther' ? state : undefined;
}
