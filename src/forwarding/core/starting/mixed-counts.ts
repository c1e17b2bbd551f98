/**
 * Partitions have no common transaction. So while one process opens the windows for a larger number of partitions,
 * another can still write with the old number. The opening then stays incomplete, and no record is sent with the new
 * number. The old number wins: its partitions come to one position, which is the only start without duplicates.
 */

import { earlier, later, type SpanAnswer } from '../contract/span.js';
import { confirmedBy, hasOtherCount, hasWindow, positionsOf } from '../running/answers.js';

export type Repair =
  /** Open the windows of the old partitions with their old number again. */
  | { readonly type: 'revert'; readonly partitions: number; readonly after: bigint }
  | { readonly type: 'level'; readonly positions: readonly bigint[] }
  /** The old partitions have all records of this span, so the windows of the added partitions pass it. */
  | { readonly type: 'pass'; readonly after: bigint; readonly upTo: bigint };

/**
 * Returns the next step if a window of a smaller number has overtaken a window of the present number. `start` is where
 * a missing window opens.
 */
export function repairOf(answers: readonly SpanAnswer[], start: bigint | undefined): Repair | undefined {
  const old = answers.filter(hasOtherCount);
  const opened = positionsOf(answers.filter(hasWindow));
  const [partitions, ...otherCounts] = new Set(old.map(countOf));
  if (partitions === undefined || partitions > answers.length || otherCounts.length > 0) return undefined;
  const positions = positionsOf(old);
  const upTo = positions.reduce(later);
  if (opened.every((position) => position >= upTo)) return undefined;

  const after = positionsOf(answers).reduce(earlier);
  const replaced = answers.slice(0, partitions).filter((answer) => !hasOtherCount(answer));
  if (replaced.length > 0) {
    const areUnused = replaced.every((answer) => (confirmedBy(answer) ?? start) === after);
    return areUnused ? { type: 'revert', partitions, after } : undefined;
  }
  return positions.every((position) => position === upTo)
    ? { type: 'pass', after, upTo }
    : { type: 'level', positions };
}

function countOf(answer: SpanAnswer): number | undefined {
  return answer === 'unknownSource' ? undefined : answer.partitions;
}
