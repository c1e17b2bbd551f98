/** The parts of a loop that all its sources share. */

import type { RecordFormat } from '../contract/destination.js';
import type { SpanOffer } from '../contract/span.js';
import type { Budget } from '../flow/budget.js';
import type { SizeGuess } from '../flow/size-guess.js';
import type { Reads } from '../flow/source-reader.js';
import type { Stored } from './answers.js';
import type { ForwardingRun } from './forwarding-run.js';
import type { LayoutWatch } from './layout-watch.js';
import type { Rules } from './rules.js';

export interface Shared<Item, Whole extends Iterable<Item>> {
  readonly rules: Rules;
  readonly format: RecordFormat<Item>;
  readonly budget: Budget;
  readonly layout: LayoutWatch;
  readonly reads: Reads;
  readonly maxJoinedBytes: number;
  readonly sizeGuess: SizeGuess;
  readonly checkEveryMs: number;
  /** It does not resolve after the end of `sender`. `readBytes` counts each part as its whole read; default `bytes`. */
  store(offer: SpanOffer<Item, Whole>, bytes: number, sender: ForwardingRun, readBytes?: number): Promise<Stored>;
  /** Resolves when `sender` may try a segment again, after so many failures in a row. */
  awaitRetry(segmentId: number, failures: number, sender: ForwardingRun): Promise<void>;
  /** Takes the news that the destination has the whole log. */
  onEnded(source: string): void;
  /** The report for a source that has waited for a minute, or undefined if it has a good reason. */
  describeWaitForParents(source: string): string | undefined;
}
