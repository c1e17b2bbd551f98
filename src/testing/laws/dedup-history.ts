/** The law of a whole history: the segments of a topic store different amounts, and are replaced again and again. */
import * as fc from 'fast-check';
import type { DedupFloor } from '../../modules/dedup-keys/index.js';
import { formatSourcePosition, type SourcePosition } from '../../modules/entry/index.js';
import { contains, covers, cutRange, FULL_RANGE, type HashRange, overlaps } from '../../modules/ring/index.js';
import { check, checkEqual } from '../suite/index.js';
import {
  arbEntries,
  type DedupKeys,
  expectAnswer,
  hasMessage,
  offersOf,
  rank,
  reopened,
  store,
  type TestedWindow,
} from './dedup-model.js';
import { type Law, picked } from './law.js';

const BOUNDARIES = [0x4000, 0x8000, 0xc000];

interface Segment<Window> {
  readonly range: HashRange;
  readonly window: Window;
  /** The number of entries up to its watermark. */
  count: number;
  /** The number of entries before its first incomplete message. */
  complete: number;
}

/** One hash of each range that can be a segment, with the indexes of the entries whose message for it is stored. */
interface Place {
  readonly hash: number;
  readonly stored: Set<number>;
}

export function historyLaw<Window extends TestedWindow>(keys: DedupKeys<Window>, law: Law): void {
  const send = fc.record({ count: fc.nat({ max: 4 }), open: fc.subarray([0, 1, 2, 3, 4], { maxLength: 2 }) });
  const round = fc.record({ sends: fc.array(send, { minLength: 2, maxLength: 4 }), cut: fc.subarray(BOUNDARIES) });
  const histories = fc.record({
    positions: arbEntries(6),
    sourceRange: fc.constantFrom(undefined, FULL_RANGE, { start: 0, end: 0x7fff }, { start: 0x4000, end: 0xffff }),
    rounds: fc.array(round, { minLength: 1, maxLength: 5, size: 'max' }),
  });

  law(
    'through any splits and merges, a window knows exactly what is stored, with no spare floor',
    histories,
    async (input) => {
      const { positions, sourceRange, rounds } = input;
      const source = sourceRange ?? FULL_RANGE;
      const places = [0, ...BOUNDARIES]
        .filter((hash) => contains(source, hash))
        .map((hash): Place => ({ hash, stored: new Set() }));
      const placesIn = (range: HashRange) => places.filter(({ hash }) => contains(range, hash));
      let segments = cutRange(FULL_RANGE, BOUNDARIES).map((range): Segment<Window> => {
        return { range, window: new keys.DedupWindow(), count: 0, complete: 0 };
      });

      for (const { sends, cut } of rounds) {
        for (const [i, segment] of segments.entries()) {
          const own = placesIn(segment.range);
          if (own.length === 0) continue;
          const { count, open: wanted } = picked(sends, i);
          // The sender leaves out a message that a floor has, so such a message is never incomplete.
          const open = wanted.filter((index) => own.every(({ stored }) => !stored.has(index)));
          const offers = offersOf(positions.slice(0, segment.count + count), open);
          for (const offer of offers.slice(segment.count))
            await store(await expectAnswer(segment.window, { ...offer, sourceRange }, 'accept'));
          for (const index of offers.keys()) if (!open.includes(index)) for (const { stored } of own) stored.add(index);
          segment.count = offers.length;
          segment.complete = Math.min(offers.length, ...open);
        }
        const before: Segment<Window>[] = [];
        for (const segment of segments) before.push({ ...segment, window: await reopened(keys, segment.window) });
        segments = [];
        for (const range of cutRange(FULL_RANGE, cut)) {
          const parents = before.filter((parent) => overlaps(parent.range, range));
          const counted = parents.filter((parent) => parent.count > 0 || overlaps(parent.range, source));
          const count = counted.length === 0 ? 0 : Math.min(...counted.map(({ complete }) => complete));
          const inherited = await keys.DedupWindow.inherit(parents.map(({ window, range }) => ({ window, range })));
          const segment = { range, window: await reopened(keys, inherited), count, complete: count };
          await checkKnowledge(segment, positions, placesIn(range));
          checkNoSpare((await segment.window.floors?.('a')) ?? [], positions.slice(count), parents);
          segments.push(segment);
        }
      }
    },
  );
}

async function checkKnowledge(
  { window, count }: Segment<TestedWindow>,
  positions: readonly SourcePosition[],
  places: readonly Place[],
): Promise<void> {
  const floors = await window.floors?.('a');
  for (const [i, position] of positions.entries()) {
    await expectAnswer(window, { position, previous: undefined }, i < count ? 'duplicate' : 'accept');
    if (floors === undefined || i < count) continue;
    for (const { hash, stored } of places) {
      const what = `the message at ${formatSourcePosition(position)} with the hash ${hash}`;
      const isCovered = floors.some((floor) => hasMessage(floor, hash, position));
      checkEqual(isCovered, stored.has(i), `${what} would be ${stored.has(i) ? 'stored twice' : 'lost'}`);
    }
  }
}

/** Spare floors do no harm at once, but a window would grow with each split and merge. `later` are the positions after its watermark. */
function checkNoSpare(
  floors: readonly DedupFloor[],
  later: readonly SourcePosition[],
  parents: readonly { readonly range: HashRange }[],
): void {
  const includes = (outer: DedupFloor, inner: DedupFloor) =>
    covers(outer.range, inner.range) &&
    rank(inner.watermark) <= rank(outer.watermark) &&
    !outer.incomplete?.some((first) => hasMessage(inner, inner.range.start, first));
  for (const [i, floor] of floors.entries()) {
    const what = `the floor at ${formatSourcePosition(floor.watermark)} for ${floor.range.start}..${floor.range.end}`;
    check(later.map(rank).includes(rank(floor.watermark)), `${what} is not after the watermark`);
    check(
      parents.some(({ range }) => overlaps(range, floor.range)),
      `${what} lies outside all parents`,
    );
    check(!floors.some((other, j) => j !== i && includes(other, floor)), `${what} is part of another one`);
  }
}
