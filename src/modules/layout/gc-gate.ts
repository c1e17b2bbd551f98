import type { Segment } from './segment.js';

/**
 * True if a sealed segment may be pruned. `answers` says for each subscription and replicator whether it has drained the segment;
 * it must be non-empty and all true. Parents are pruned before their children, so that the topic's history has no gaps.
 *
 * @example
 * ```ts
 * const isFinished = canPrune(segment, [hasConsumed(segment), replicator.hasDrained(segment.segmentId)]);
 * ```
 */
export function canPrune(segment: Segment, answers: Iterable<boolean | undefined>): boolean {
  const isRoot = segment.parentIds.length === 0 && segment.childIds.length > 0;
  if (segment.state !== 'sealed' || !isRoot) return false;
  let isAnswered = false;
  for (const isDrained of answers) {
    if (isDrained !== true) return false;
    isAnswered = true;
  }
  return isAnswered;
}
