/** Decides how a source goes on, from the answers of its segments to a question. */

import { contains } from '../../ring/index.js';
import type { Origin } from '../contract/batch.js';
import { earlier, type SpanAnswer } from '../contract/span.js';
import type { Route } from '../placing/route.js';

export type Opening =
  /** Each segment knows the source, and has its records up to that position. */
  | { readonly type: 'known'; readonly positions: readonly bigint[] }
  /** The window of a parent has not ended in some segment. */
  | { readonly type: 'waiting' }
  /** This segment has no window. `lowest` is the lowest position of the others. */
  | { readonly type: 'unknown'; readonly segmentId: number; readonly lowest: bigint | undefined }
  /** Partitions were added while the old ones had different positions. One start fits them all only after they have caught up. */
  | { readonly type: 'uneven'; readonly positions: readonly bigint[] }
  /** The windows are of another number of partitions, on either side. No record up to `lowest` is missing. */
  | { readonly type: 'repartitioned'; readonly segmentId: number; readonly lowest: bigint };

/** `answers` belong to the segments of the route. `origin` is what the host has given, also if the route places by key. */
export function openingOf(origin: Origin, { segments, targets }: Route, answers: readonly SpanAnswer[]): Opening {
  const found = answers.filter((answer) => answer !== 'unknownSource');
  if (found.some(({ lacks }) => lacks === 'parents')) return { type: 'waiting' };
  const positions = found.map(({ has }) => BigInt(has));
  const missing = segments[answers.findIndex((answer) => answer === 'unknownSource' || answer.lacks !== undefined)];
  if (missing === undefined) return { type: 'known', positions };
  const { segmentId } = missing;
  if (found.length === 0) return { type: 'unknown', segmentId, lowest: undefined };

  const lowest = positions.reduce(earlier);
  const { partitions = 0 } = targets;
  const hasGrown = found.every((answer, i) => answer === answers[i] && answer.partitions === found.length);
  if (hasGrown && positions.some((position) => position > lowest)) return { type: 'uneven', positions };
  // Only the partitions of its own numbers know a source that has passed verbatim until it got more.
  const { sourceRange, sourcePartitions = 0 } = origin;
  const wasVerbatim =
    partitions > 0 &&
    sourcePartitions >= partitions &&
    sourceRange !== undefined &&
    segments.every(({ range }, i) => contains(sourceRange, range.start) === (answers[i] !== 'unknownSource'));
  const isChanged = wasVerbatim || found.some(({ lacks }) => lacks === 'partitions');
  return { type: isChanged ? 'repartitioned' : 'unknown', segmentId, lowest };
}
