/** What one segment remembers of one source, as a list of floors, and what new segments inherit of that. */
import { checkInteger, checkVersion, IsthmusError, show } from '../errors.js';
import { checkRange, type HashRange, isRange, overlaps } from '../ring/index.js';
import { checkSource } from './batch.js';

/**
 * What one segment remembers of one source. Store it under the segment and the source, so that a push reads and writes one small
 * row. Delete it to forget the source.
 */
export interface SourceWindow {
  readonly source: string;
  /** The stored positions, as ASCII text. Later versions of isthmus can read it. */
  readonly floors: string;
  /** When the source has last made an offer, also a repeated one, in whole milliseconds. */
  readonly seenAtMs: number;
}

/** All batches up to `position` are stored, as far as their records have a place in the range. */
export interface Floor extends HashRange {
  readonly position: number;
  /** The number of partitions that the range refers to; undefined for a range of hashes. */
  readonly partitions?: number | undefined;
}

const VERSION = 1;

export function formatFloors(floors: readonly Floor[]): string {
  const texts = floors.map(
    ({ start, end, position, partitions }) => `[${start},${end},${position}${partitions ? `,${partitions}` : ''}]`,
  );
  return `[${VERSION},${texts.join(',')}]`;
}

/** Throws `invalidState` for a window that this module has not written. */
export function floorsOf(window: SourceWindow): Floor[] {
  const malformed = () =>
    new IsthmusError('invalidState', `the window is ${show(window)}: must be as admitOffer has returned it`);
  let json: unknown;
  try {
    json = JSON.parse(window.floors);
  } catch {
    throw malformed();
  }
  if (!Array.isArray(json)) throw malformed();
  checkVersion('a window of forwarding', json[0], VERSION);
  if (json.length < 2) throw malformed();
  checkInteger('seenAtMs of a window', window.seenAtMs, 0, undefined, 'invalidState');
  return json.slice(1).map((item: unknown) => {
    if (!Array.isArray(item) || item.length < 3 || !item.every(Number.isSafeInteger)) throw malformed();
    const [start, end, position, partitions] = item as [number, number, number, number?];
    if (!isRange({ start, end }) || position < 0 || (partitions ?? Infinity) <= end) throw malformed();
    return { start, end, position, partitions };
  });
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
      const rule = 'it belongs to a fixed partition, which no segment can replace';
      throw new IsthmusError('invalidArgument', `the window is ${show(window)}: ${rule}`);
    }
    const known = sources.get(window.source) ?? { floors: [], seenAtMs: 0 };
    for (const floor of floors.filter((one) => overlaps(one, range))) {
      known.floors.push({ ...floor, start: Math.max(floor.start, range.start), end: Math.min(floor.end, range.end) });
    }
    known.seenAtMs = Math.max(known.seenAtMs, window.seenAtMs);
    if (known.floors.length > 0) sources.set(window.source, known);
  }
  return Array.from(sources, ([source, { floors, seenAtMs }]) => {
    return { source, floors: formatFloors(joined(floors)), seenAtMs };
  });
}

/** Joins adjacent floors of one position, so that the window of an idle source does not grow with each split and merge. */
function joined(floors: readonly Floor[]): Floor[] {
  const result: Floor[] = [];
  for (const floor of floors.toSorted((a, b) => a.position - b.position || a.start - b.start)) {
    const last = result.at(-1);
    if (last?.position !== floor.position || floor.start > last.end + 1) result.push(floor);
    else result[result.length - 1] = { ...last, end: Math.max(last.end, floor.end) };
  }
  return result;
}
