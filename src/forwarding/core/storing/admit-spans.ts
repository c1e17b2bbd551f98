/** The storing side of a topic: decides all offers of one transaction. */

import { isRange } from '../../../modules/ring/index.js';
import { refuse, refuseData } from '../contract/checks.js';
import { isPositionText, type SpanAnswer, type SpanOffer } from '../contract/span.js';
import { type AdmitSpanOptions, admitWith } from './admit-span.js';
import { formatFloors, type SourceWindow } from './window.js';

/** A window whose positions stay the same is written again after this time, so that a host does not forget a source that is idle. */
const RENEW_MS = 3_600_000;

/** The new records of one offer. */
export interface AdmittedBatch<Item, Whole extends Iterable<Item> = readonly Item[]> {
  readonly source: string;
  /** If the whole span is new, this is the object of its offer. */
  readonly records: Whole | readonly Item[];
}

/** The decision on the spans of one transaction. Write `batches` and `windows` together, and then return `answers`. */
export interface SpansAdmission<Item, Whole extends Iterable<Item> = readonly Item[]> {
  /** The new records, in their order. */
  readonly batches: readonly AdmittedBatch<Item, Whole>[];
  /** The windows that have changed. Write them in the transaction of the records. An idle check has none, except once an hour. */
  readonly windows: readonly SourceWindow[];
  /** Plain JSON; return it after the commit. */
  readonly answers: readonly SpanAnswer[];
}

/**
 * Decides which records of several spans are new. Call it inside the transaction that stores them, after you have locked the segment
 * and seen that it is not sealed. `windows` are all that the segment has of the `sources` of `storeSpans`. It opens the window of a shard
 * only if those of its parents have ended. Throws `invalidArgument` or `invalidState`.
 *
 * @example
 * ```ts
 * type Row = { key: string; offset: number };
 * const format = { hashOf: (row: Row) => hashKey(row.key) >>> 16, positionOf: (row: Row) => row.offset };
 * const stored = new Map<string, SourceWindow>();
 * const rows: Row[] = [];
 * function storeSpans(offers: SpanOffer<Row>[], sources: string[]) {
 *   const before = sources.flatMap((source) => stored.get(source) ?? []);
 *   const { batches, windows, answers } = admitSpans(offers, before, { ...format, nowMs: Date.now() });
 *   for (const { records } of batches) for (const row of records) rows.push(row);
 *   for (const window of windows) stored.set(window.source, window);
 *   return answers;
 * }
 * ```
 */
export function admitSpans<Item, Whole extends Iterable<Item> = readonly Item[]>(
  offers: readonly SpanOffer<Item, Whole>[],
  windows: Iterable<SourceWindow>,
  host: AdmitSpanOptions<Item>,
): SpansAdmission<Item, Whole> {
  if (!Array.isArray(offers)) refuseData('offers', offers, 'must be a list');
  if (typeof windows?.[Symbol.iterator] !== 'function') refuse('windows', windows, 'must be a list');
  const current = new Map<string, SourceWindow>();
  for (const window of windows) current.set(window?.source, window);
  const changed = new Map<string, SourceWindow>();
  const batches: AdmittedBatch<Item, Whole>[] = [];
  const answers = offers.map((offer: SpanOffer<Item, Whole>) => {
    const before = current.get(offer?.source);
    if (offer?.segmentId !== offers[0]?.segmentId)
      refuse('the segmentId of an offer', offer?.segmentId, 'all must be for one segment');
    const isFresh = before !== undefined && host.nowMs - before.seenAtMs < RENEW_MS;
    if (isFresh && offer.after === offer.upTo && isIdle(offer, before)) return { has: offer.upTo };
    const { records, window, answer } = admitWith(offer, before, host, current);
    const { source } = offer;
    if (records !== undefined) batches.push({ source, records });
    const isKnown = answer !== 'unknownSource' && answer.lacks === undefined;
    if (isKnown && (window.floors !== before?.floors || !isFresh)) {
      current.set(source, window);
      changed.set(source, window);
    }
    return answer;
  });
  return { batches, windows: [...changed.values()], answers };
}

/** True if the window is exactly what this empty offer would leave. Most offers of a wide topic are such, and this spares the parsing. */
function isIdle<Item>(
  { range, partitions, upTo, ended, isByKey, isQuestion }: SpanOffer<Item, Iterable<Item>>,
  window: SourceWindow,
): boolean {
  if (isQuestion || !isPositionText(upTo) || !isRange(range)) return false;
  const floor = {
    start: range.start,
    end: range.end,
    position: BigInt(upTo),
    partitions,
    hasEnded: ended === true,
    isByKey,
  };
  return window.floors === formatFloors([floor]);
}
