/** What a loop gives to each of its sources, and how they take the outcome of an offer. */

import { refuse } from '../contract/checks.js';
import type { RecordFormat } from '../contract/destination.js';
import type { Facts } from '../contract/report.js';
import { isPositionText, type SpanAnswer, type SpanOffer } from '../contract/span.js';
import type { Budget } from '../flow/budget.js';
import type { Reads } from '../sending/reader.js';
import type { LayoutWatch } from './layout-watch.js';
import type { Outcome, Run } from './run.js';

/** The outcome of one offer. `failed` is a failure that is already reported. */
export type Stored = Outcome<SpanAnswer | 'sealed'> | 'failed';

export interface Shared<Item, Whole extends Iterable<Item>> {
  readonly format: RecordFormat<Item>;
  readonly budget: Budget;
  readonly layout: LayoutWatch;
  readonly reads: Reads;
  readonly maxJoinedBytes: number;
  readonly checkEveryMs: number;
  /** It does not resolve after the end of `sender`. */
  store(offer: SpanOffer<Item, Whole>, bytes: number, sender: Run): Promise<Stored>;
  /** It is undefined for a single log. */
  readonly topic?: {
    lists(source: string): boolean;
    onEnded(source: string): void;
  };
}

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
  return refuse('the result of destination.storeSpan', value, 'must be `sealed`, or the `answer` of admitSpan');
}

/** Reports an outcome without an answer. `failures` counts the attempts in a row. */
export function reportFailure(
  run: Run,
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

/** Lets the one task that drives a source wait for a condition. */
export class Changes {
  #test: (() => void) | undefined;

  /** Tests the condition again. */
  readonly notify = (): void => this.#test?.();

  until(holds: () => boolean): Promise<void> {
    return new Promise((resolve) => {
      this.#test = () => {
        if (!holds()) return;
        this.#test = undefined;
        resolve();
      };
      this.#test();
    });
  }
}
