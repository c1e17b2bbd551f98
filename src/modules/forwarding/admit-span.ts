/** The storing side: decides whether a span follows what a segment has, and which of its records are new. */
import { contains, type HashRange, overlaps } from '../ring/index.js';
import { checkedFloors } from './admit.js';
import { checkFunctions, clipped, placeOf, refuse } from './batch.js';
import { checkPosition, checkRising, earlier, isPositionText, later, type SpanOffer } from './span.js';
import { type Floor, formatFloors, isOfSpan, joined, type SourceWindow } from './window.js';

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
  host: {
    /** The same function as that of the `SpanDestination`. */
    readonly hashOf: (record: Item) => number | undefined;
    /** The same function as that of the `SpanDestination`. */
    readonly positionOf: (record: Item) => number | bigint;
    /** The time of day, in whole milliseconds. It only sets `seenAtMs`. */
    readonly nowMs: number;
  },
): {
  /** The new records, in their order; undefined if there are none. If the whole span is new, this is the object of the offer. */
  readonly records: Whole | readonly Item[] | undefined;
  /** Replaces the window of this source in this segment, in the transaction of the records. Write it also if there are none. */
  readonly window: SourceWindow;
  /** Plain JSON; return it after the commit. The segment has all its records up to `has`. If that is before `upTo`, it has found a gap. */
  readonly answer: { readonly has: string } | 'unknownSource';
} {
  const stored = checkedFloors(offer, window, host);
  checkFunctions('host', host, 'positionOf');
  const { source, range, partitions, isFirst } = offer;
  const after = parsed('after', offer.after);
  const upTo = checkPosition('upTo', parsed('upTo', offer.upTo), after);
  if (typeof isFirst !== 'boolean') refuse('isFirst', isFirst, 'must be true or false');
  const seenAtMs = Math.max(host.nowMs, window?.seenAtMs ?? 0);
  const result = (
    answer: { has: string } | 'unknownSource',
    floors: readonly Floor[],
    records?: Whole | readonly Item[],
  ) => ({
    records: Array.isArray(records) && records.length === 0 ? undefined : records,
    window: { source, floors: formatFloors(floors), seenAtMs },
    answer,
  });

  // Numbers of batches say nothing about positions, and a partition has other keys after partitions were added.
  const known = stored.filter((floor) => isOfSpan(floor) && floor.partitions === partitions);
  const unknown = without(range, known);
  if (unknown.length > 0 && !isFirst) return result('unknownSource', stored);
  const floorOf = ({ start, end }: HashRange, position: bigint) => ({ start, end, position, partitions });
  const own = unknown.map((part) => floorOf(part, after));
  const others: Floor[] = [];
  for (const floor of known) {
    const position = BigInt(floor.position);
    if (overlaps(floor, range)) own.push(floorOf(clipped(floor, range), position));
    for (const part of without(floor, [range])) others.push(floorOf(part, position));
  }
  const has = own.map(({ position }) => position).reduce(earlier);
  if (has < after) return result({ has: `${has}` }, joined([...others, ...own]));

  const answer = { has: `${later(has, upTo)}` };
  const raised = joined([...others, ...own.map((floor) => floorOf(floor, later(floor.position, upTo)))]);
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
