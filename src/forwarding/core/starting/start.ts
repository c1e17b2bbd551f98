/**
 * Decides how a shard starts, or starts again after a restore, a failure or a change of the layout. There are three rules:
 *
 * 1. A window is the truth. A segment that has one continues after it.
 * 2. A missing window opens at the start. Without a start, the shard stops.
 * 3. A stop counts when it is found twice, because the segments answer at different times while another process may write to them.
 */

import { contains } from '../../../modules/ring/index.js';
import type { Origin } from '../contract/batch.js';
import { earlier, type SpanAnswer } from '../contract/span.js';
import type { Route } from '../placing/route.js';
import { hasOtherCount, hasWindow, isMarkedByKey, lacksParents, positionsOf } from '../running/answers.js';
import { type Repair, repairOf } from './mixed-counts.js';
import { isSameStop, type Stop } from './stops.js';

/** All that a shard remembers from one attempt to the next. */
export interface StartMemory {
  /** Where a missing window opens. A host that saves cursors may delete windows, so it has no start once they have existed. */
  readonly start: Start | undefined;
  /** True once a record may be in another partition than that of the shard's number. It is never reset. */
  readonly isByKey: boolean;
  /** The stop that the last attempt has found. */
  readonly doubt: Stop | undefined;
}

export interface Start {
  readonly after: bigint;
  /** True until the shard first copies or waits. From then on it needs all later records, so `firstPosition` must not skip them. */
  readonly mayRise: boolean;
}

export interface StartFacts {
  /** What the host has given, also if the route places by key. */
  readonly origin: Origin;
  readonly savesCursors: boolean;
  readonly route: Route;
  /** One answer for each segment of the route. */
  readonly answers: readonly SpanAnswer[];
  /** If the route passes verbatim between partitions: the answer of a partition that it does not reach. */
  readonly neighbour?: SpanAnswer | undefined;
  readonly firstPosition?: bigint | undefined;
  /** The parents that the source has deleted, and that have not ended in a segment in which this shard needs a window. */
  readonly deletedParents?: readonly DeletedParent[];
}

export interface DeletedParent {
  readonly source: string;
  /** True if any segment has a window of it. */
  readonly hasWindow: boolean;
}

export type StartStep =
  /** Each segment has its records up to that position. */
  | { readonly type: 'copy'; readonly positions: readonly bigint[] }
  /** Partitions were added while the old ones had different positions. One start fits them all only after they have caught up. */
  | { readonly type: 'level'; readonly positions: readonly bigint[] }
  /** Open the missing windows, if a read shows that the log has the records after this position. Otherwise the decision is void. */
  | { readonly type: 'open'; readonly after: bigint }
  | Exclude<Repair, { readonly type: 'level' }>
  /** The window of a parent has not ended in some segment. */
  | { readonly type: 'wait' }
  | { readonly type: 'askAgain' }
  | { readonly type: 'stop'; readonly stop: Stop };

export interface StartDecision {
  readonly step: StartStep;
  readonly memory: StartMemory;
  /** The span by which `firstPosition` has raised the start. It must be reported. */
  readonly skipped?: { readonly after: bigint; readonly upTo: bigint };
}

/** `startAfter` is undefined if the host has given a saved cursor. */
export function firstMemory(startAfter: bigint | undefined): StartMemory {
  const start = startAfter === undefined ? undefined : { after: startAfter, mayRise: true };
  return { start, isByKey: false, doubt: undefined };
}

export function decideStart(memory: StartMemory, facts: StartFacts): StartDecision {
  const { answers, route } = facts;
  if (mustPlaceByKey(facts)) return { step: { type: 'askAgain' }, memory: { ...memory, isByKey: true } };

  const positions = positionsOf(answers);
  const missing = route.segments[answers.findIndex((answer) => !hasWindow(answer))];
  if (missing === undefined) return resume(memory, facts, { type: 'copy', positions });

  const lost = facts.deletedParents?.find((parent) => parent.hasWindow);
  if (lost !== undefined) return stopIfRepeated(memory, { type: 'parentLost', parent: lost.source });
  if (answers.some(lacksParents)) return { ...settleStart(memory, facts), step: { type: 'wait' } };
  if (areUneven(answers)) return resume(memory, facts, { type: 'level', positions });
  const repair = route.targets.partitions === undefined ? undefined : repairOf(answers, memory.start?.after);
  if (repair?.type === 'level') return resume(memory, facts, repair);
  if (repair !== undefined) return { step: repair, memory };

  const { segmentId } = missing;
  if (isRepartitioned(facts)) {
    const startAfter = positions.reduce(earlier);
    if (memory.start?.after !== startAfter)
      return stopIfRepeated(memory, { type: 'unknownSource', segmentId, cause: 'repartitioned', startAfter });
  }

  const settled = settleStart(memory, facts);
  if (settled.memory.start === undefined) return stopIfRepeated(memory, { type: 'unknownSource', segmentId });
  const { after } = settled.memory.start;
  return stopIfTrimmed(memory, after) ?? { ...settled, step: { type: 'open', after } };
}

/** Continues after the windows. */
function resume(memory: StartMemory, facts: StartFacts, step: StartStep & { type: 'copy' | 'level' }): StartDecision {
  const mayForget = facts.savesCursors && step.type === 'copy';
  const start = mayForget || memory.start === undefined ? undefined : { ...memory.start, mayRise: false };
  return (
    stopIfTrimmed(memory, step.positions.reduce(earlier)) ?? { step, memory: { ...memory, start, doubt: undefined } }
  );
}

/** Makes the start final, after `firstPosition` has had its one chance to raise it. */
function settleStart(memory: StartMemory, { firstPosition, answers }: StartFacts): Omit<StartDecision, 'step'> {
  const { start } = memory;
  if (start === undefined) return { memory: { ...memory, doubt: undefined } };
  const settledAt = (after: bigint): StartMemory => ({ ...memory, start: { after, mayRise: false }, doubt: undefined });
  const raised = firstPosition === undefined ? start.after : firstPosition - 1n;
  // An interrupted first start leaves windows at the raised start. A window at any other position shows that the shard is not new.
  const isNew = start.mayRise && positionsOf(answers).every((position) => position === raised);
  if (!isNew || raised <= start.after) return { memory: settledAt(start.after) };
  return { memory: settledAt(raised), skipped: { after: start.after, upTo: raised } };
}

function stopIfRepeated(memory: StartMemory, stop: Stop): StartDecision {
  const step: StartStep = isSameStop(stop, memory.doubt) ? { type: 'stop', stop } : { type: 'askAgain' };
  return { step, memory: { ...memory, doubt: stop } };
}

/** A read finds `trimmed` for the first time. It is found again if no other process has forwarded the deleted records meanwhile. */
function stopIfTrimmed(memory: StartMemory, after: bigint): StartDecision | undefined {
  const stop: Stop = { type: 'trimmed', after };
  return isSameStop(stop, memory.doubt) ? { step: { type: 'stop', stop }, memory } : undefined;
}

/** The old records of a shard that was ever placed by key do not follow its number, so it can never pass verbatim. */
function mustPlaceByKey({ neighbour, answers }: StartFacts): boolean {
  if (neighbour === undefined) return false;
  // Earlier releases write no mark. Their shards show it only by having a window in each partition.
  return neighbour !== 'unknownSource' || answers.some((answer) => isMarkedByKey(answer) || hasOtherCount(answer));
}

/** True if the number of partitions has changed, in the destination or in the source. */
function isRepartitioned({ origin, route, answers }: StartFacts): boolean {
  if (answers.some(hasOtherCount)) return true;
  const { partitions } = route.targets;
  const { sourceRange, sourcePartitions = 0 } = origin;
  if (partitions === undefined || sourceRange === undefined || sourcePartitions < partitions) return false;
  if (!answers.some(hasWindow) || answers.some(isMarkedByKey)) return false;
  // The shard has passed verbatim until the source got more partitions, if only the partitions of its own numbers know it.
  return route.segments.every(
    ({ range }, i) => contains(sourceRange, range.start) === (answers[i] !== 'unknownSource'),
  );
}

/** True if exactly the partitions of an earlier, smaller layout have windows, and their positions differ. */
function areUneven(answers: readonly SpanAnswer[]): boolean {
  const positions = positionsOf(answers);
  const old = answers.slice(0, positions.length);
  const hasGrown = old.every((answer) => answer !== 'unknownSource' && answer.partitions === old.length);
  return hasGrown && new Set(positions).size > 1;
}
