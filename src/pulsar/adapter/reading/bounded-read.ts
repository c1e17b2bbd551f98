/** Decides whether a read with an end position is complete, once its reader has no more entries to return. */
import { isAfter, type SourcePosition } from '../../../modules/entry/index.js';

/** A broker passes the markers at the end of a range within this many polls. */
const MARKER_POLLS = 6;

export interface BoundedRead {
  /** The end position of the read. */
  readonly through: SourcePosition;
  /** The position of the last returned entry or gap. */
  readonly at: SourcePosition | undefined;
  /** See `ReaderProgress.stateAt`. */
  readonly state: 'reached' | 'heldBack' | 'due';
  readonly polls: number;
  /** True if the caller accepts an early end while the broker holds entries back. */
  readonly mayEndEarly: boolean;
}

/** `endsUnlessMoved`: the reader has reached the end without an entry there, so the broker may have moved it past deleted entries. */
export type BoundedReadVerdict = 'ends' | 'endsUnlessMoved' | 'endsEarly' | 'waits';

export function judgeBoundedRead({ through, at, state, polls, mayEndEarly }: BoundedRead): BoundedReadVerdict {
  if (state === 'reached') return isAfter(through, at) ? 'endsUnlessMoved' : 'ends';
  return state === 'heldBack' && mayEndEarly && polls >= MARKER_POLLS ? 'endsEarly' : 'waits';
}
