/** The storing side: decides which records of a numbered batch are new. */

import { checkInteger } from '../../../modules/errors.js';
import { contains, coverTogether, type HashRange, intersection, overlaps } from '../../../modules/ring/index.js';
import type { BatchAnswer, BatchOffer } from '../contract/batch.js';
import { refuse } from '../contract/checks.js';
import type { HashOf } from '../contract/destination.js';
import { placeOf } from '../placing/place.js';
import { checkedFloors } from '../storing/checked-floors.js';
import { type Floor, formatFloors, isOfSpan, type SourceWindow } from '../storing/window.js';
import { differ, isFingerprint } from './fingerprint.js';

/** The options of `admitOffer`. */
export interface AdmitOfferOptions<Item> {
  /** The same function as that of the `Destination`. */
  readonly hashOf: HashOf<Item>;
  /** The time of day, in whole milliseconds. It only sets `seenAtMs`. */
  readonly nowMs: number;
}

/** The decision on an offer. Write `records` and `window` in one transaction, and then return `answer` to the forwarder. */
export interface Admission<Item, Whole extends Iterable<Item> = readonly Item[]> {
  /** The new records, in their order; undefined if there are none. If all are new, this is the object of the offer. */
  readonly records: Whole | readonly Item[] | undefined;
  /** Replaces the window of this source in this segment, also if no record is new. */
  readonly window: SourceWindow;
  /** Return it after the commit. */
  readonly answer: BatchAnswer;
}

/**
 * Decides which records of an offer are new. Call it inside the transaction that stores them, after you have locked the segment
 * and seen that it is not sealed. `window` is undefined or null if the segment has none of this source. The records are opened only if an
 * earlier segment has stored some of them. Throws `invalidArgument` or `invalidState`, and changes nothing.
 *
 * @example
 * ```ts
 * const windows = new Map<string, SourceWindow>();
 * const log: string[] = [];
 * function store(offer: BatchOffer<string>) {
 *   const host = { hashOf: (key: string) => hashKey(key) >>> 16, nowMs: Date.now() };
 *   const { records = [], window, answer } = admitOffer(offer, windows.get(offer.source), host);
 *   log.push(...records);
 *   windows.set(offer.source, window);
 *   return answer;
 * }
 * ```
 */
export function admitOffer<Item, Whole extends Iterable<Item> = readonly Item[]>(
  offer: BatchOffer<Item, Whole>,
  window: SourceWindow | undefined | null,
  host: AdmitOfferOptions<Item>,
): Admission<Item, Whole> {
  const known = checkedFloors(offer, window, host);
  const { source, range, partitions, fingerprint } = offer;
  const position = checkInteger('position', offer.position);
  if (known.some(isOfSpan)) refuse('source', source, 'it has sent spans, so numbered batches need another name');
  const seenAtMs = Math.max(host.nowMs, window?.seenAtMs ?? 0);
  const refusal = refusalOf(offer, known);
  if (refusal !== undefined)
    return { records: undefined, window: { source, floors: formatFloors(known), seenAtMs }, answer: refusal };

  const reached = known.filter((floor) => floor.position >= position);
  const later = reached.filter((floor) => floor.position > position);
  const isKnown = isCovered(range, reached, partitions);
  const fingerprints = fingerprintsAt(position, known).concat(fingerprint ?? []);
  const added = { start: range.start, end: range.end, position, partitions, fingerprints };
  const floors = isKnown ? reached : [...later, added];
  return {
    records: isKnown ? undefined : newRecords(offer, reached, host.hashOf),
    window: { source, floors: formatFloors(floors), seenAtMs },
    answer: later.length > 0 ? 'overtaken' : 'stored',
  };
}

/** A missing window proves no restore, because a store may forget a source. */
function refusalOf(
  { position, fingerprint, previous }: Pick<BatchOffer<unknown>, 'position' | 'fingerprint' | 'previous'>,
  known: readonly Floor[],
): 'conflict' | 'restored' | undefined {
  if (fingerprint !== undefined) {
    if (!isFingerprint(fingerprint)) refuse('fingerprint', fingerprint, 'must be as the forwarder has given it');
    if (fingerprintsAt(position, known).some((stored) => differ(stored, fingerprint))) return 'conflict';
  }
  if (previous === undefined) return undefined;
  checkInteger('previous', previous);
  return known.length > 0 && known.every((floor) => floor.position < previous) ? 'restored' : undefined;
}

function fingerprintsAt(position: number, floors: readonly Floor[]): string[] {
  return floors.flatMap((floor) => (floor.position === position ? (floor.fingerprints ?? []) : []));
}

function isCovered(range: HashRange, floors: readonly Floor[], partitions: number | undefined): boolean {
  const comparable = floors.filter((floor) => floor.partitions === partitions);
  return comparable.length > 0 && coverTogether(comparable, range);
}

/** `floors` are those that have reached the position of the offer. */
function newRecords<Item, Whole extends Iterable<Item>>(
  { records, range, sourceRange = range, partitions }: BatchOffer<Item, Whole>,
  floors: readonly Floor[],
  hashOf: HashOf<Item>,
): Whole | readonly Item[] | undefined {
  const own = partitions === undefined ? intersection(range, sourceRange) : range;
  if (floors.every((floor) => floor.partitions === partitions && !overlaps(floor, own))) return records;
  if (isCovered(own, floors, partitions)) return undefined;
  // Each floor is read with its own number of partitions, so that added partitions never hide a new record.
  const fresh = Array.from<Item>(records).filter((record) => {
    const hash = hashOf(record);
    return !floors.some((floor) => contains(floor, placeOf(hash, floor.partitions, own.start)));
  });
  return fresh.length === 0 ? undefined : fresh;
}
