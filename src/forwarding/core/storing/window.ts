/** The window of one source in one segment, as a list of floors, and its inheritance by new segments. */

import { checkInteger, checkVersion, IsthmusError, show } from '../../../modules/errors.js';
import { checkRange, type HashRange, intersection, isRange, overlaps } from '../../../modules/ring/index.js';
import { checkSource, refuse } from '../contract/checks.js';
import { isPositionText, type Position } from '../contract/span.js';
import { FINGERPRINTS } from '../numbered/fingerprint.js';

/**
 * The progress of one source in one segment. Store it under the segment and the source, so that a push reads and writes one small
 * row. Delete it to forget the source.
 */
export interface SourceWindow {
  readonly source: string;
  /** The stored positions, as ASCII text. Later versions of isthmus can read it. */
  readonly floors: string;
  /** When the source has last made an offer, also a repeated one, in whole milliseconds. */
  readonly seenAtMs: number;
}

/** All records up to `position` are stored, as far as they have a place in the range. */
export interface Floor extends HashRange {
  /** The number of a batch, or as a bigint the end of a span. A window never has both kinds. */
  readonly position: Position;
  /** The number of partitions that the range refers to; undefined for a range of hashes. */
  readonly partitions?: number | undefined;
  /** True if the log ends at `position`. */
  readonly hasEnded?: boolean;
  /** True if the source has a window in each partition. A window that is missing in another partition was then lost. */
  readonly isByKey?: boolean | undefined;
  /** The fingerprints of the batches that were stored at `position`. Only the highest position of a window keeps them. */
  readonly fingerprints?: readonly string[] | undefined;
}

/** The formats. A window has the first that can express it, so that earlier releases can share most windows. */
const NUMBERED = 1;
const SPANS = 2;
const ENDS = 3;
/** In the third format, this follows the position of a floor whose log has ended. */
const ENDED = ' ended';
/** This follows the number of partitions of a floor that `isByKey`. Earlier releases ignore it, so it needs no new format. */
const BY_KEY = 1;
/**
 * Fingerprints follow the number of the first format as further decimal places. A double has no room for them, so the number still parses
 * as 1. That lets earlier releases share these windows in a rolling upgrade, which they would refuse with any further element.
 */
const BEFORE_FINGERPRINTS = '[1.0000000000000000';

export const isOfSpan = ({ position }: Floor): boolean => typeof position === 'bigint';

export function formatFloors(floors: readonly Floor[]): string {
  const version = floors.some(({ hasEnded }) => hasEnded) ? ENDS : floors.every(isOfSpan) ? SPANS : NUMBERED;
  const quote = version === NUMBERED ? '' : '"';
  const fingerprints = version === NUMBERED ? lastFingerprints(floors) : '';
  let text = fingerprints === '' ? `[${version}` : BEFORE_FINGERPRINTS + fingerprints;
  for (const { start, end, position, partitions, hasEnded, isByKey } of floors) {
    text += `,[${start},${end},${quote}${position}${hasEnded ? ENDED : ''}${quote}`;
    if (partitions) text += isByKey ? `,${partitions},${BY_KEY}` : `,${partitions}`;
    text += ']';
  }
  return `${text}]`;
}

function lastFingerprints(floors: readonly Floor[]): string {
  const highest = highestBatch(floors);
  const all = floors.flatMap(({ position, fingerprints = [] }) => (position === highest ? fingerprints : []));
  return [...new Set(all)].sort().join('');
}

function withFingerprints(floors: Floor[], text: string): Floor[] {
  if (!text.startsWith(BEFORE_FINGERPRINTS)) return floors;
  const fingerprints = text.slice(BEFORE_FINGERPRINTS.length, text.indexOf(',')).match(FINGERPRINTS) ?? [];
  const highest = highestBatch(floors);
  return floors.map((floor) => (floor.position === highest ? { ...floor, fingerprints } : floor));
}

const highestBatch = (floors: readonly Floor[]): number => Math.max(...floors.map(({ position }) => Number(position)));

/** Throws `invalidState` for a window that this module has not written. */
export function floorsOf(window: SourceWindow): Floor[] {
  const malformed = () =>
    new IsthmusError(
      'invalidState',
      `the window is ${show(window)}: must be as admitOffer has returned it, or admitSpan`,
    );
  let json: unknown;
  try {
    json = JSON.parse(window.floors);
  } catch {
    throw malformed();
  }
  if (!Array.isArray(json)) throw malformed();
  checkVersion('a window of forwarding', json[0], ENDS);
  const hasSpans = json[0] >= SPANS;
  const hasEnds = json[0] === ENDS;
  if (json.length < 2 && !hasSpans) throw malformed();
  checkInteger('seenAtMs of a window', window.seenAtMs, 0, undefined, 'invalidState');
  const floors = json.slice(1).map((item: unknown): Floor => {
    if (!Array.isArray(item)) throw malformed();
    const [start, end, text, partitions, mark] = item as [number, number, number | string, number?, unknown?];
    const hasEnded = hasEnds && `${text}`.endsWith(ENDED);
    const position = hasEnded ? `${text}`.slice(0, -ENDED.length) : text;
    const isPosition = hasSpans ? isPositionText(position) : Number.isSafeInteger(position) && Number(position) >= 0;
    const isCount = partitions === undefined || (Number.isSafeInteger(partitions) && partitions > end);
    if (!isRange({ start, end }) || !isPosition || !isCount) throw malformed();
    return {
      start,
      end,
      position: hasSpans ? BigInt(position) : Number(position),
      partitions,
      hasEnded,
      isByKey: mark === BY_KEY,
    };
  });
  return withFingerprints(floors, window.floors);
}

/**
 * Returns the windows of a new segment with this range. Give it all windows of the segments that it replaces, read after their
 * seal. Those segments can then be deleted at any time. Throws `invalidArgument` or `invalidState`.
 *
 * @example
 * ```ts
 * const windowsOfParents: SourceWindow[] = [];
 * const windows = inheritWindows(windowsOfParents, { start: 0, end: 0x7fff });
 * ```
 */
export function inheritWindows(parents: Iterable<SourceWindow>, range: HashRange): SourceWindow[] {
  checkRange(range, 'the range of a new segment', 'invalidArgument');
  if (typeof parents?.[Symbol.iterator] !== 'function') {
    throw new IsthmusError('invalidArgument', `the windows of the parents are ${show(parents)}: must be a list`);
  }
  const sources = new Map<string, { floors: Floor[]; seenAtMs: number }>();
  for (const window of parents) {
    checkSource(window?.source);
    const floors = floorsOf(window);
    if (floors.some(({ partitions }) => partitions !== undefined)) {
      refuse('the window', window, 'it belongs to a fixed partition, which no segment can replace');
    }
    const known = sources.get(window.source) ?? { floors: [], seenAtMs: 0 };
    for (const floor of floors.filter((one) => overlaps(one, range))) {
      known.floors.push({ ...floor, ...intersection(floor, range) });
    }
    known.seenAtMs = Math.max(known.seenAtMs, window.seenAtMs);
    if (known.floors.length > 0) sources.set(window.source, known);
  }
  return Array.from(sources, ([source, { floors, seenAtMs }]) => {
    // A source that has begun with spans in one parent sends no more numbered batches.
    const current = floors.some(isOfSpan) ? floors.filter(isOfSpan) : floors;
    return { source, floors: formatFloors(joined(current)), seenAtMs };
  });
}

/** Joins adjacent floors of one position, so that the window of an idle source does not grow with each split and merge. */
export function joined(floors: readonly Floor[]): readonly Floor[] {
  if (floors.length < 2) return floors;
  const result: Floor[] = [];
  for (const floor of floors.toSorted(
    (a, b) => Number(a.position > b.position) - Number(a.position < b.position) || a.start - b.start,
  )) {
    const last = result.at(-1);
    if (last?.position !== floor.position || last.hasEnded !== floor.hasEnded || floor.start > last.end + 1)
      result.push(floor);
    else {
      const fingerprints = floor.fingerprints?.concat(last.fingerprints ?? []) ?? last.fingerprints;
      result[result.length - 1] = { ...last, end: Math.max(last.end, floor.end), fingerprints };
    }
  }
  return result;
}
