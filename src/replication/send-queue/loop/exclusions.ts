/** The batches that a cursor passes although the destination does not get them. They are part of the stored progress. */
import { earliest, isAfter, isSameEntry, later, type SourcePosition } from '../../../modules/entry/index.js';
import type { HashRange } from '../../../modules/ring/index.js';
import { somewhereBefore } from './evidence.js';
import { NO_PROGRESS, type PositionSpan, type Progress } from './progress.js';

/** Each save writes the list. An older skip counts as a loss, and its batch blocks again if a restore reaches back so far. */
const MAX_SKIPPED = 1_000;

/** The progress of a destination that is to get only the batches after `last`, and nothing of a pruned ancestor. */
export function startingAfter(before: Progress, keys: HashRange, last: SourcePosition | undefined): Progress {
  return { ...NO_PROGRESS, cursor: last, startAfter: last, takenOver: [keys], heals: before.heals };
}

export function isSkipped({ skipped }: Progress, position: SourcePosition): boolean {
  return skipped.length > 0 && skipped.some((one) => isSameEntry(one, position));
}

export function withSkipped(progress: Progress, position: SourcePosition): Progress {
  const [oldest = position, ...others] = progress.skipped;
  if (progress.skipped.length < MAX_SKIPPED) return { ...progress, skipped: [...progress.skipped, position] };
  const lost = hullOf(progress.lost, { after: somewhereBefore(oldest), upTo: oldest });
  return { ...progress, skipped: [...others, position], lost };
}

export function liesIn(position: SourcePosition, span: PositionSpan | undefined): boolean {
  return span !== undefined && isAfter(position, span.after) && !isAfter(position, span.upTo);
}

/** Returns `before` if it includes the span. */
export function hullOf(before: PositionSpan | undefined, span: PositionSpan): PositionSpan {
  if (before === undefined) return span;
  if (!isAfter(before.after, span.after) && !isAfter(span.upTo, before.upTo)) return before;
  return { after: earliest(before.after, span.after), upTo: later(before.upTo, span.upTo) };
}

/** Takes over the exclusions that the store has. Returns `own` if none is new. */
export function withExclusions(own: Progress, stored: Progress): Progress {
  let merged = own;
  if (isAfter(stored.startAfter, own.startAfter)) merged = { ...merged, startAfter: stored.startAfter };
  const lost = stored.lost === undefined ? own.lost : hullOf(own.lost, stored.lost);
  if (lost !== own.lost) merged = { ...merged, lost };
  return withSkipsOf(merged, stored);
}

/** Returns `own` if no skip is new. */
export function withSkipsOf(own: Progress, other: Progress): Progress {
  return other.skipped.filter((position) => !isSkipped(own, position)).reduce(withSkipped, own);
}

/** Says why the destination lacks, or can lack, a batch that the cursor has passed. */
export function reasonNotCopied(progress: Progress, position: SourcePosition): string | undefined {
  const { startAfter, lost } = progress;
  if (!isAfter(position, startAfter)) return 'it is not after the starting point';
  if (isSkipped(progress, position)) return 'it has been skipped';
  return liesIn(position, lost) ? 'it lies among the batches that were lost' : undefined;
}
