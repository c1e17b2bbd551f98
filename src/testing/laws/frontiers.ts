/** The laws of the frontier, which are a part of those of the dedup keys. */
import * as fc from 'fast-check';
import type { OriginPlace } from '../../modules/dedup-keys/index.js';
import { formatSourcePosition } from '../../modules/entry/index.js';
import { FULL_RANGE, RING_END } from '../../modules/ring/index.js';
import { check, checkEqual } from '../suite/index.js';
import { rank } from './dedup-model.js';
import {
  arbCells,
  arbPlace,
  arbPlaces,
  CELLS,
  fewestPlaces,
  hashesIn,
  hasMessageAt,
  lastPositionAt,
  textsOfPlaces,
} from './frontier-model.js';
import { type Law, picked } from './law.js';
import type { TestedFrontier, TestedFrontiers } from './tested-frontier.js';

/** In the milliseconds of a ledger id. */
const DAY = 86_400_000n;
const LIVES = { exact: 4, named: 16 };

export function frontierLaws(Frontier: TestedFrontiers, law: Law): void {
  latticeLaws(Frontier, law);
  filterLaws(Frontier, law);
  compactLaws(Frontier, law);
}

async function checkHas(frontier: TestedFrontier, places: readonly OriginPlace[], rule: string): Promise<void> {
  checkEqual(textsOfPlaces(await frontier.places()), textsOfPlaces(fewestPlaces(places)), rule);
}

function latticeLaws(Frontier: TestedFrontiers, law: Law): void {
  const growth = fc.tuple(arbPlaces(), arbPlace());
  law('a frontier has the last position of each origin, life and key, in the fewest places', growth, async (input) => {
    const [places, place] = input;
    const frontier = await Frontier.of(places);
    await checkHas(frontier, places, 'the places of a frontier are wrong');
    await checkHas(await frontier.with(place), [...places, place], 'the result of `with` is wrong');
    await checkHas(frontier, places, '`with` changes its frontier');
  });

  const triples = fc.tuple(arbPlaces(), arbPlaces(), arbPlaces());
  law('the join of frontiers has the places of all, in any order and grouping', triples, async (lists) => {
    const [a, b, c] = [await Frontier.of(lists[0]), await Frontier.of(lists[1]), await Frontier.of(lists[2])];
    const both = [...lists[0], ...lists[1]];
    await checkHas(await a.join(b), both, 'the join is not the smallest frontier that includes both');
    await checkHas(await b.join(a), both, 'the join is not commutative');
    await checkHas(await a.join(a), lists[0], 'the join is not idempotent');
    await checkHas(await (await a.join(b)).join(c), lists.flat(), 'the join is not associative');
    await checkHas(await a.join(await b.join(c)), lists.flat(), 'the join is not associative');
    await checkHas(b, lists[1], 'the join changes a frontier');
  });

  law('the text of a frontier is ASCII without spaces, and gives the same frontier', arbPlaces(), async (places) => {
    const text = await (await Frontier.of(places)).toString();
    check(/^[!-~]*$/.test(text), `the text ${JSON.stringify(text)} has a space, or is not ASCII`);
    const parsed = await Frontier.parse(text);
    await checkHas(parsed, places, 'the text gives another frontier');
    checkEqual(await parsed.toString(), text, 'the parsed frontier has another text');
  });
}

function filterLaws(Frontier: TestedFrontiers, law: Law): void {
  // An independent place rarely has the very position of the frontier.
  const questions = fc.tuple(arbPlaces(), arbPlace(), fc.nat()).map(([places, place, pick]) => {
    const known = places.length === 0 ? place : picked(places, pick);
    return { places, asked: [place, known, { ...known, range: place.range }, { ...known, life: place.life }] };
  });

  law(
    'a frontier includes a place if it has all its messages, and precedes it if it has none',
    questions,
    async (input) => {
      const frontier = await Frontier.of(input.places);
      for (const place of input.asked) {
        const hashes = hashesIn(place.range);
        const start = { ...place, position: { ...place.position, part: 0 } };
        const hasAll = hashes.every((hash) => hasMessageAt(input.places, place, hash));
        const hasNone = !hashes.some((hash) => hasMessageAt(input.places, start, hash));
        checkEqual(await frontier.includes(place), hasAll, `\`includes\` is wrong for ${textsOfPlaces([place])}`);
        checkEqual(await frontier.precedes(place), hasNone, `\`precedes\` is wrong for ${textsOfPlaces([place])}`);
      }
    },
  );

  law('the unseen messages of a batch are those beyond the frontier, in their order', questions, async (input) => {
    const frontier = await Frontier.of(input.places);
    for (const place of input.asked) {
      const { range, position } = place;
      const bucketHashes = [RING_END, 0, 0x8000, 0x7fff, 1].filter((hash) => hash <= (position.part ?? RING_END));
      const messages = [range.end, undefined, ...hashesIn(range)].flatMap((segmentHash) =>
        bucketHashes.map((bucketHash) => ({ segmentHash, bucketHash })),
      );
      const expected = messages.filter(({ segmentHash = range.start, bucketHash }) => {
        return !hasMessageAt(input.places, { ...place, position: { ...position, part: bucketHash } }, segmentHash);
      });
      const unseen = await frontier.unseen(place, messages);
      const textsOf = (list: typeof unseen) => list.map((one) => `${one.segmentHash ?? 'no key'}/${one.bucketHash}`);
      checkEqual(textsOf(unseen), textsOf(expected), `\`unseen\` is wrong for ${textsOfPlaces([place])}`);
      if (await frontier.includes(place)) checkEqual(unseen.length, 0, 'an included batch has unseen messages');
      if (await frontier.precedes(place)) checkEqual(unseen.length, messages.length, 'a later batch has seen messages');
    }
  });
}

/** The lives of one origin, the oldest first. Each ends `steps` after the life before it, or before that life, as after a fork. */
function arbLives(steps: readonly bigint[], maxLength: number): fc.Arbitrary<readonly OriginPlace[]> {
  const writes = fc.array(fc.tuple(arbCells(), fc.bigInt({ min: 0n, max: 3n })), { minLength: 1, maxLength: 3 });
  const lives = fc.array(fc.tuple(fc.constantFrom(...steps), writes), { minLength: 1, maxLength, size: 'max' });
  return lives.map((all) => {
    let ledgerId = 100n * DAY;
    return all.flatMap(([step, ofLife], i) => {
      ledgerId += step;
      return ofLife.map(([range, entryId]) => ({
        origin: 'east',
        life: `life${i}`,
        range,
        position: { ledgerId, entryId },
      }));
    });
  });
}

function livesIn(places: readonly OriginPlace[]): string[] {
  return [...new Set(places.flatMap(({ life }) => life ?? []))];
}

function compactLaws(Frontier: TestedFrontiers, law: Law): void {
  const compacted = async (places: readonly OriginPlace[]) => (await Frontier.of(places)).compact();
  const withinDay = arbLives([1n, 1n, 0n, -2n], 24);
  const overDays = arbLives([1n, 1n, 0n, -2n, DAY, DAY + 1n], 10);
  const histories = fc.oneof(withinDay, overDays);

  law(
    'a compact frontier includes its input, and keeps the last position of each key',
    fc.oneof(histories, arbPlaces()),
    async (places) => {
      const compact = await compacted(places);
      for (const place of places) check(await compact.includes(place), `\`compact\` loses ${textsOfPlaces([place])}`);
      const kept = await compact.places();
      for (const origin of new Set(places.map((place) => place.origin))) {
        const lastPositionsIn = (all: readonly OriginPlace[]) => {
          const ofOrigin = all.filter((place) => place.origin === origin);
          const positions = CELLS.map(({ start }) => lastPositionAt(ofOrigin, start));
          return positions.map((last) => last && formatSourcePosition({ ...last, part: last.part ?? RING_END }));
        };
        checkEqual(lastPositionsIn(kept), lastPositionsIn(places), '`compact` changes the last position of a key');
      }
    },
  );

  law(
    'a compact frontier names the last 16 lives of the last day, and changes nothing in the last four',
    histories,
    async (places) => {
      const ofLife = (all: readonly OriginPlace[], life: string) => all.filter((place) => place.life === life);
      const endOf = (life: string) => ofLife(places, life)[0]?.position.ledgerId ?? 0n;
      const lives = livesIn(places);
      const oldBefore = endOf(lives.at(-1) ?? '') - DAY;
      const isRecent = (life: string) => endOf(life) >= oldBefore;
      const kept = await (await compacted(places)).places();
      checkEqual(livesIn(kept).sort(), lives.slice(-LIVES.named).filter(isRecent).sort(), 'the named lives are wrong');
      for (const life of lives.slice(-LIVES.exact).filter(isRecent)) {
        const expected = textsOfPlaces(fewestPlaces(ofLife(places, life)));
        checkEqual(textsOfPlaces(ofLife(kept, life)), expected, '`compact` changes one of the last lives');
      }
    },
  );

  law(
    'in a compact frontier, each earlier life that later lives have passed takes one place',
    histories,
    async (earlier) => {
      const { ledgerId } = earlier.map(({ position }) => position).reduce((a, b) => (rank(a) > rank(b) ? a : b));
      const later = Array.from({ length: LIVES.exact }, (_, i) => {
        return {
          origin: 'east',
          life: `later${i}`,
          range: FULL_RANGE,
          position: { ledgerId: ledgerId + 1n, entryId: 0n },
        };
      });
      const kept = await (await compacted([...earlier, ...later])).places();
      checkEqual(
        kept.length,
        new Set(kept.map(({ life }) => life)).size,
        'the number of places is not that of the lives',
      );
      check(kept.length <= LIVES.named + 1, `a compact frontier has ${kept.length} lives`);
    },
  );
}
