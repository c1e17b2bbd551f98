/** The storing side: decides whether a span follows what a segment has, and which of its records are new. */

import { checkFunctions } from '../../../modules/errors.js';
import { checkRange, contains, type HashRange, intersection, overlaps } from '../../../modules/ring/index.js';
import { refuse } from '../contract/checks.js';
import type { RecordFormat } from '../contract/destination.js';
import {
  checkPosition,
  checkRising,
  earlier,
  isPositionText,
  later,
  type SpanAnswer,
  type SpanOffer,
} from '../contract/span.js';
import { placeOf } from '../placing/place.js';
import { checkedFloors } from './checked-floors.js';
import { type Floor, floorsOf, formatFloors, isOfSpan, joined, type SourceWindow } from './window.js';

/** The options of `admitSpan` and `admitSpans`. */
export interface AdmitSpanOptions<Item> extends RecordFormat<Item> {
  /** The time of day, in whole milliseconds. It only sets `seenAtMs`. */
  readonly nowMs: number;
}

/** The decision on one span. Write `records` and `window` in one transaction, and then return `answer`. */
export interface SpanAdmission<Item, Whole extends Iterable<Item> = readonly Item[]> {
  /** The new records, in their order; undefined if there are none. If the whole span is new, this is the object of the offer. */
  readonly records: Whole | readonly Item[] | undefined;
  /** Replaces the window of this source in this segment, in the transaction of the records. Write it also if there are none. */
  readonly window: SourceWindow;
  /** Plain JSON; return it after the commit. */
  readonly answer: SpanAnswer;
}

/**
 * Decides which records of a span are new. Call it inside the transaction that stores them, after you have locked the segment and
 * seen that it is not sealed. `window` is undefined or null if the segment has none of this source. A span after a gap stores no
 * record. The records are opened only if the segment has a part of the span. Throws `invalidArgument` or `invalidState`.
 *
 * @example
 * ```ts
 * type Row = { key: string; offset: number };
 * const format = { hashOf: (row: Row) => hashKey(row.key) >>> 16, positionOf: (row: Row) => row.offset };
 * const windows = new Map<string, SourceWindow>();
 * const rows: Row[] = [];
 * function storeSpan(offer: SpanOffer<Row>) {
 *   const { records = [], window, answer } = admitSpan(offer, windows.get(offer.source), { ...format, nowMs: Date.now() });
 *   for (const row of records) rows.push(row);
 *   windows.set(offer.source, window);
 *   return answer;
 * }
 * ```
 */
export function admitSpan<Item, Whole extends Iterable<Item> = readonly Item[]>(
  offer: SpanOffer<Item, Whole>,
  window: SourceWindow | undefined | null,
  host: AdmitSpanOptions<Item>,
): SpanAdmission<Item, Whole> {
  return admitWith(offer, window, host);
}

/** `admitSpan`, which also sees the windows of the parents. */
export function admitWith<Item, Whole extends Iterable<Item>>(
  offer: SpanOffer<Item, Whole>,
  window: SourceWindow | undefined | null,
  host: AdmitSpanOptions<Item>,
  windows?: ReadonlyMap<string, SourceWindow>,
): SpanAdmission<Item, Whole> {
  const stored = checkedFloors(offer, window, host);
  checkFunctions('host', host, 'positionOf');
  const { source, range, partitions, isFirst, isQuestion } = offer;
  const after = parsed('after', offer.after);
  const upTo = checkPosition('upTo', parsed('upTo', offer.upTo), after);
  if (typeof isFirst !== 'boolean') refuse('isFirst', isFirst, 'must be true or false');
  const seenAtMs = Math.max(host.nowMs, window?.seenAtMs ?? 0);
  const result = (answer: SpanAnswer, floors: readonly Floor[], records?: Whole | readonly Item[]) => ({
    records: Array.isArray(records) && records.length === 0 ? undefined : records,
    window: { source, floors: formatFloors(floors), seenAtMs },
    answer,
  });

  // Numbers of batches say nothing about positions, and a partition has other keys after partitions were added.
  const known = stored.filter((floor) => isOfSpan(floor) && floor.partitions === partitions);
  const unknown = without(range, known);
  if (unknown.length > 0) {
    const old = stored.filter((floor) => isOfSpan(floor) && floor.partitions !== partitions);
    const isOvertaken = offer.keepsLaterWindow === true && old.some(({ position }) => position > after);
    if (isOvertaken || (isQuestion && old.length > 0))
      return result({ has: `${lowestOf(old)}`, lacks: 'partitions', partitions: old[0]?.partitions }, stored);
    if (!haveEnded(offer, unknown, windows)) return result({ has: '-1', lacks: 'parents' }, stored);
    if (!isFirst) return result('unknownSource', stored);
  }
  const own: Floor[] = unknown.map((part) => ({ ...part, position: after, partitions, hasEnded: false }));
  const others: Floor[] = [];
  for (const floor of known) {
    if (overlaps(floor, range)) own.push({ ...floor, ...intersection(floor, range) });
    for (const part of without(floor, [range])) others.push({ ...floor, ...part });
  }
  const has = lowestOf(own);
  if (has < after || isQuestion) {
    const isByKey = isQuestion && own.some((floor) => floor.isByKey);
    return result({ has: `${has}`, ...(isByKey && { isByKey }) }, joined([...others, ...own]));
  }

  const answer = { has: `${later(has, upTo)}` };
  const hasEnded = offer.ended === true;
  const raise = (floor: Floor) =>
    floor.position < upTo || (hasEnded && floor.position === upTo) ? { ...floor, position: upTo, hasEnded } : floor;
  const marked = offer.isByKey === true ? own.map((floor) => ({ ...floor, isByKey: true })) : own;
  const raised = joined([...others, ...marked.map(raise)]);
  if (has >= upTo) return result(answer, raised);
  if (own.every(({ position }) => position === after)) return result(answer, raised, offer.records);
  const records = Array.from<Item>(offer.records);
  const positionOf = (record: Item) => host.positionOf(record);
  checkPosition('upTo', upTo, checkRising(records, after, positionOf));
  const isNew = (record: Item) => {
    const place = placeOf(host.hashOf(record), partitions, range.start);
    return positionOf(record) > (own.find((floor) => contains(floor, place))?.position ?? has);
  };
  return result(answer, raised, records.filter(isNew));
}

/**
 * True if the window of each parent has ended wherever it shares one of these ranges. The check is in the transaction that opens the
 * child's window. So that window proves that all ancestors are complete there, and each backup keeps the proof.
 */
function haveEnded(
  { parents = [], partitions }: Pick<SpanOffer<unknown>, 'parents' | 'partitions'>,
  ranges: readonly HashRange[],
  windows: ReadonlyMap<string, SourceWindow> | undefined,
): boolean {
  return parents.every(({ source, range }) => {
    checkRange(range, 'the range of a parent', 'invalidArgument');
    const window = windows?.get(source);
    const ended = window ? floorsOf(window).filter((floor) => floor.hasEnded && floor.partitions === partitions) : [];
    return without(range, ended).every((open) => !ranges.some((one) => overlaps(one, open)));
  });
}

const lowestOf = (floors: readonly Floor[]) => floors.map(({ position }) => BigInt(position)).reduce(earlier);

function parsed(name: string, text: unknown): bigint {
  return isPositionText(text) ? BigInt(text) : refuse(name, text, 'must be a position as decimal text');
}

/** The parts of a range that none of the others has. */
function without(range: HashRange, others: readonly HashRange[]): HashRange[] {
  const parts: HashRange[] = [];
  let { start } = range;
  for (const other of others.length > 1 ? others.toSorted((a, b) => a.start - b.start) : others) {
    if (!overlaps(other, range)) continue;
    if (other.start > start) parts.push({ start, end: other.start - 1 });
    start = Math.max(start, other.end + 1);
  }
  if (start <= range.end) parts.push({ start, end: range.end });
  return parts;
}
