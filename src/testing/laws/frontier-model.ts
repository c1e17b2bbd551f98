/** The model of a frontier in its laws: the plain list of all places that it has got. */
import * as fc from 'fast-check';
import type { OriginPlace } from '../../modules/dedup-keys/index.js';
import { formatSourcePosition, type SourcePosition } from '../../modules/entry/index.js';
import { contains, cutRange, FULL_RANGE, type HashRange, overlaps, RING_END } from '../../modules/ring/index.js';
import { arbSourcePosition } from '../positions.js';
import { rank } from './dedup-model.js';

/** Each generated range consists of whole cells, so one hash can stand for its cell. */
export const CELLS = cutRange(FULL_RANGE, [1, 0x4000, 0x4001, 0x8000, 0xc000, RING_END]);

export function arbCells(): fc.Arbitrary<HashRange> {
  const cell = fc.constantFrom(...CELLS);
  return fc.tuple(cell, cell).map(([a, b]) => ({ start: Math.min(a.start, b.start), end: Math.max(a.end, b.end) }));
}

/** Most positions are of a few entries, so that they meet. One origin has each sign of the text in its name. */
export function arbPlace(): fc.Arbitrary<OriginPlace> {
  const id = fc.bigInt({ min: 0n, max: 1n });
  const part = fc.constantFrom({}, {}, { part: 0 }, { part: 0x7fff }, { part: RING_END });
  const near = fc.tuple(id, id, part).map(([ledgerId, entryId, ofPart]) => ({ ledgerId, entryId, ...ofPart }));
  return fc.record({
    origin: fc.constantFrom('east', 'east', 'east', 'east', 'é, 1;%:'),
    life: fc.constantFrom('a', 'a', 'a', 'B_-1', undefined),
    range: arbCells(),
    position: fc.oneof({ weight: 3, arbitrary: near }, { weight: 1, arbitrary: arbSourcePosition() }),
  });
}

export function arbPlaces(): fc.Arbitrary<readonly OriginPlace[]> {
  return fc.array(arbPlace(), { maxLength: 12, size: 'max' });
}

/** True if one of the places stands for the message with this segment hash, at the position of `place`. */
export function hasMessageAt(places: readonly OriginPlace[], place: OriginPlace, hash: number): boolean {
  return places.some(
    ({ origin, life, range, position }) =>
      origin === place.origin &&
      (life === undefined || life === place.life) &&
      contains(range, hash) &&
      rank(position) >= rank(place.position),
  );
}

/** One hash of each cell of the range. */
export function hashesIn(range: HashRange): number[] {
  return CELLS.filter((cell) => overlaps(cell, range)).map(({ start }) => start);
}

export function lastPositionAt(places: readonly OriginPlace[], hash: number): SourcePosition | undefined {
  const positions = places.filter(({ range }) => contains(range, hash)).map(({ position }) => position);
  return positions.sort((a, b) => (rank(a) < rank(b) ? -1 : 1)).at(-1);
}

/** For each origin and life, the last position of each cell. Neighbours with the same position are one place. */
export function fewestPlaces(places: readonly OriginPlace[]): OriginPlace[] {
  const fewest: OriginPlace[] = [];
  const lives = new Map(places.map((place) => [`${place.life} ${place.origin}`, place]));
  for (const { origin, life } of lives.values()) {
    const ofLife = places.filter((place) => place.origin === origin && place.life === life);
    let before: OriginPlace | undefined;
    for (const cell of CELLS) {
      const position = lastPositionAt(ofLife, cell.start);
      const continued = position && before && rank(position) === rank(before.position) ? fewest.pop() : undefined;
      before = position && {
        origin,
        life,
        range: { start: (continued?.range ?? cell).start, end: cell.end },
        position,
      };
      if (before !== undefined) fewest.push(before);
    }
  }
  return fewest;
}

/** A form in which two lists of the same places are equal. */
export function textsOfPlaces(places: readonly OriginPlace[]): string[] {
  const texts = places.map(({ origin, life, range, position }) => {
    const upTo = formatSourcePosition({ ...position, part: position.part ?? RING_END });
    return `${origin} in ${life === undefined ? 'all lives' : `life ${life}`}, ${range.start}..${range.end}: ${upTo}`;
  });
  return texts.sort();
}
