/** A span is the records of a log after one position, up to another. */
import type { HashRange } from '../../../modules/ring/index.js';
import { refuse, refuseData } from './checks.js';

/** A safe integer, or a bigint of any size. Records have 0 or more, and -1 comes before all of them. */
export type Position = number | bigint;

/** All records of a span that belong to one segment. All members but `records` are plain JSON; keep them all in a transport. */
export interface SpanOffer<Item, Whole extends Iterable<Item> = readonly Item[]> {
  // No member is named `position`. So `admitOffer` of each release refuses a span before it stores anything.
  readonly source: string;
  /** The id of the segment, or the number of the partition. */
  readonly segmentId: number;
  /** The part of the segment's range in which the source can have records. For a partition, both ends are its number. */
  readonly range: HashRange;
  /** The number of partitions, if the destination has fixed ones. */
  readonly partitions?: number | undefined;
  /** The position that the segment must already have, in decimal. */
  readonly after: string;
  /** The position that the segment has afterwards, in decimal. */
  readonly upTo: string;
  /** If true, a segment that does not know the source begins at `after`. */
  readonly isFirst: boolean;
  /** If true, `isFirst` does not replace a window of another number of partitions that has passed `after`. */
  readonly keepsLaterWindow?: boolean | undefined;
  /** If true, the offer only asks what the segment has. It has no records, and is not `isFirst`. */
  readonly isQuestion?: boolean | undefined;
  /** The window of this source opens only if that of each parent has ended, in the part of `range` that the two share. */
  readonly parents?: readonly { readonly source: string; readonly range: HashRange }[] | undefined;
  /** If true, the log ends at `upTo`, and the window keeps that. */
  readonly ended?: boolean | undefined;
  /** If true, the source divides its records among all partitions by their keys, and the window keeps that. */
  readonly isByKey?: boolean | undefined;
  /** It can be empty. Such an offer must be stored like any other. */
  readonly records: Whole | readonly Item[];
}

/** The response of a segment to a `SpanOffer`. It is plain JSON. With `unknownSource`, the segment has no window of the source. */
export type SpanAnswer =
  | {
      /** The segment has all its records up to here. If that is before `upTo`, it has found a gap. */
      readonly has: string;
      /**
       * Why the segment has no window for this offer: a parent has not ended, or a question or an offer with
       * `keepsLaterWindow` has met the window of another number of partitions.
       * In that case, `has` and `partitions` are those of that window.
       */
      readonly lacks?: 'parents' | 'partitions';
      readonly partitions?: number | undefined;
      /** In the answer to a question: an offer with `isByKey` has reached this window. */
      readonly isByKey?: boolean | undefined;
    }
  | 'unknownSource';

/** Does not decode an object of the host, which counts as having records. */
export function hasRecords({ records }: SpanOffer<unknown, Iterable<unknown>>): boolean {
  return !Array.isArray(records) || records.length > 0;
}

export function isPositionText(text: unknown): text is string {
  return typeof text === 'string' && /^(-1|0|[1-9]\d*)$/.test(text);
}

const isInteger = (value: unknown): value is Position => typeof value === 'bigint' || Number.isSafeInteger(value);

export function checkPosition(name: string, value: unknown, least: Position = -1): bigint {
  if (isInteger(value) && value >= least) return BigInt(value);
  return refuse(name, value, `must be a safe integer or a bigint of ${least} or more`);
}

/** Returns the position of the last record, or `after` if there is none. Throws unless the positions rise. */
export function checkRising<Item>(
  records: readonly Item[],
  after: Position,
  positionOf: (record: Item) => Position,
): Position {
  let last = after;
  for (const record of records) {
    const position = positionOf(record);
    if (!isInteger(position) || position <= last)
      refuseData('the result of positionOf', position, `must be a safe integer or a bigint that comes after ${last}`);
    last = position;
  }
  return last;
}

export const earlier = (a: bigint, b: bigint): bigint => (a < b ? a : b);
export const later = (a: bigint, b: bigint): bigint => (a > b ? a : b);
