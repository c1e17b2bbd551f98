/** Interprets the outcome of an offer. */

import { refuseData } from '../contract/checks.js';
import type { Facts } from '../contract/report.js';
import { isPositionText, type SpanAnswer, type SpanOffer } from '../contract/span.js';
import type { ForwardingRun, Outcome } from './forwarding-run.js';

/** The outcome of one offer. `failed` is a failure of the whole segment or of an earlier offer, and is already reported. */
export type Stored = Outcome<SpanAnswer | 'sealed'> | 'failed';

/** A seal is normal while a split is under way. It is reported from this attempt on, which is after about three seconds. */
const SEALED_ATTEMPTS = 6;

export function factsOf({ segmentId, after, upTo }: SpanOffer<unknown, Iterable<unknown>>): Facts {
  return { segmentId, after: BigInt(after), upTo: BigInt(upTo) };
}

/** Returns undefined for a failure or a seal. Throws for an invalid answer. */
export function answerOf(outcome: Stored): SpanAnswer | undefined {
  if (outcome === 'failed' || 'cause' in outcome || outcome.value === 'sealed') return undefined;
  const { value } = outcome;
  if (value === 'unknownSource' || isPositionText(value?.has)) return value;
  return refuseData('the result of destination.storeSpan', value, 'must be `sealed`, or the `answer` of admitSpan');
}

/** Reports an outcome without an answer. `failures` counts the attempts in a row. */
export function reportFailure(
  run: ForwardingRun,
  offer: SpanOffer<unknown, Iterable<unknown>>,
  outcome: Stored,
  failures: number,
): void {
  if (outcome === 'failed') return;
  const segment = `segment ${offer.segmentId}`;
  if ('cause' in outcome)
    run.report('callFailed', `storeSpan has failed in ${segment}`, { ...factsOf(offer), ...outcome });
  else if (failures >= SEALED_ATTEMPTS)
    run.report('sealed', `${segment} is sealed, and no layout replaces it`, factsOf(offer));
}

/** Returns the position of the segment's window, or undefined if the segment has no window that fits the layout. */
export function confirmedBy(answer: SpanAnswer): bigint | undefined {
  return answer === 'unknownSource' || answer.lacks !== undefined ? undefined : BigInt(answer.has);
}

/** The positions of all windows, also of those for another number of partitions. */
export function positionsOf(answers: readonly SpanAnswer[]): bigint[] {
  return answers.flatMap((answer) => (answer === 'unknownSource' || lacksParents(answer) ? [] : [BigInt(answer.has)]));
}

export function hasWindow(answer: SpanAnswer): boolean {
  return confirmedBy(answer) !== undefined;
}

export function lacksParents(answer: SpanAnswer): boolean {
  return answer !== 'unknownSource' && answer.lacks === 'parents';
}

export function hasOtherCount(answer: SpanAnswer): boolean {
  return answer !== 'unknownSource' && answer.lacks === 'partitions';
}

export function isMarkedByKey(answer: SpanAnswer): boolean {
  return answer !== 'unknownSource' && answer.isByKey === true;
}
