/** The inputs of frontiers.json. */
import * as fc from 'fast-check';
import { formatSourcePosition, type HashRange } from 'isthmus/dedup-keys';
import { arbPlace, arbPlaces } from '../../src/testing/laws/frontier-model.js';
import { frontierOf, type PlaceJson } from './frontier-operations.js';
import { randomCases } from './inputs.js';
import type { Inputs } from './operations.js';

const ALL = { start: 0, end: 0xffff };
const LOWER = { start: 0, end: 0x7fff };
const UPPER = { start: 0x8000, end: 0xffff };
const quarter = (i: number) => ({ start: i * 0x4000, end: i * 0x4000 + 0x3fff });
const DAY = 86_400_000;
const LAST_ID = '9223372036854775807';

function at(position: string, range: HashRange = ALL, life = 'a'): PlaceJson {
  return { origin: 'east', life, range, position };
}

const forAllLives = ({ life: _, ...place }: PlaceJson): PlaceJson => place;
const textOf = (...places: readonly PlaceJson[]) => frontierOf(places).toString();

const PLACES: Readonly<Record<string, readonly PlaceJson[]>> = {
  'no place': [],
  'one place': [at('1000:37')],
  'a place for all lives': [forAllLives(at('7:3'))],
  'a part': [at('7:3:32767')],
  'the last part is the whole entry': [at('7:3:65535')],
  'the later position counts': [at('7:3'), at('7:10'), at('7:2')],
  'neighbours with one position merge': [at('7:3', UPPER), at('7:3', LOWER)],
  'ranges of one width': [0, 1, 2, 3].map((i) => at(`${1000 - 40 * i}:${i}`, quarter(i))),
  'a hole between ranges': [at('7:3', quarter(0)), at('7:3', quarter(2))],
  'a hole of one hash': [at('7:3', { start: 1, end: 9 }), at('7:3', { start: 11, end: 11 })],
  'a later place divides an earlier one': [at('7:3'), at('9:0', quarter(1))],
  'an earlier place fills the holes': [at('9:0', quarter(1)), at('9:0', quarter(3)), at('7:3')],
  'the life that has advanced last comes last': [at('7:3'), at('8:0', ALL, 'b'), at('9:0')],
  'a known place does not move its life': [at('7:3'), at('8:0', ALL, 'b'), at('7:3', LOWER)],
  'origins keep their order': [{ ...at('7:3'), origin: 'west' }, at('7:3'), { ...at('8:0'), origin: 'west' }],
  'signs in the origin': [{ ...at('7:3'), origin: "é,;% -_.!~*'()" }],
  'the highest ids': [at(`${LAST_ID}:${LAST_ID}`, LOWER), at('0:9007199254740993', UPPER)],
  'the longest life': [at('7:3', ALL, 'Az09_-'.padEnd(64, 'x'))],
};

const WRONG_TEXTS = {
  'no step': 'east,a,7',
  'no ledger id': 'east,a,,:0.3',
  'no origin': ',a,7,:0.3',
  'an empty line': 'east,a,7,:0.3;',
  'a wrong percent-encoding': '%e9,a,7,:0.3',
  'a sign in the life': 'east,a.b,7,:0.3',
  'no colon': 'east,a,7,0.3',
  'no entry id': 'east,a,7,:0',
  'a capital letter': 'east,a,7,:0.A',
  'a sign before a step': 'east,a,7,+9:0.3',
  'a sign before a position': 'east,a,7,:+0.3',
  'a sign after a position': 'east,a,7,:0.3+',
  'ranges that overlap': 'east,a,7,9:0.3,9-b:0.4',
  'a range that ends before its start': 'east,a,7,9-8:0.3',
  'a range beyond the last hash': 'east,a,7,1ekg:0.3',
  'a ledger id below 0': 'east,a,7,:8.3',
  'an id above 2^63-1': 'east,a,7,:0.1y2p0ij32e8e8',
  'a part above 65535': 'east,a,7,:0.3.1ekg',
};

const MESSAGES = [
  { segmentHash: 0xffff, bucketHash: 0 },
  { segmentHash: 0x7fff, bucketHash: 0x7fff },
  { segmentHash: 0x8000, bucketHash: 0x8000 },
  { bucketHash: 0 },
];

function asked(places: readonly PlaceJson[], place: PlaceJson) {
  const { range, position } = place;
  const lastBucketHash = Number(position.split(':')[2] ?? 0xffff);
  const messages = MESSAGES.filter(({ segmentHash = range.start, bucketHash }) => {
    return range.start <= segmentHash && segmentHash <= range.end && bucketHash <= lastBucketHash;
  });
  return { frontier: textOf(...places), place, messages };
}

/** Each life has two places, which a later life has passed. */
function lives(count: number): PlaceJson[] {
  return Array.from({ length: count }, (_, i) => [at(`${i}:1`, LOWER, `l${i}`), at(`${i}:2`, UPPER, `l${i}`)]).flat();
}

const compacting = (...places: readonly PlaceJson[]) => ({ frontier: textOf(...places) });

function mapValues<From, To>(cases: Readonly<Record<string, From>>, change: (value: From) => To): Record<string, To> {
  return Object.fromEntries(Object.entries(cases).map(([name, value]) => [name, change(value)]));
}

const randomPlace = arbPlace().map((place) => ({ ...place, position: formatSourcePosition(place.position) }));
const randomPlaces = arbPlaces().map((places) =>
  places.map((place) => ({ ...place, position: formatSourcePosition(place.position) })),
);
const randomText = randomPlaces.map((places) => textOf(...places));

export const FRONTIERS: Inputs = {
  formatFrontier: {
    ...mapValues(PLACES, (places) => ({ places })),
    'an empty origin': { places: [{ ...at('7:3'), origin: '' }] },
    'an empty life': { places: [at('7:3', ALL, '')] },
    'a life that is too long': { places: [at('7:3', ALL, 'x'.repeat(65))] },
    'a range that ends before its start': { places: [at('7:3', { start: 2, end: 1 })] },
    ...(await randomCases(fc.record({ places: randomPlaces }), 4)),
  },
  parseFrontier: {
    ...mapValues(PLACES, (places) => ({ frontier: textOf(...places) })),
    'a ledger id above the base': { frontier: 'east,a,7,:-2.3' },
    'a long ledger id above the base': { frontier: 'east,a,7,:-10000000001.3' },
    'two lines of one life': { frontier: 'east,a,7,:0.3;east,a,8,9:0.0' },
    ...mapValues(WRONG_TEXTS, (frontier) => ({ frontier })),
  },
  joinFrontiers: {
    'with the empty frontier': { a: '', b: textOf(at('7:3')) },
    'each is ahead for some keys': {
      a: textOf(at('9:0', LOWER), at('7:0', UPPER)),
      b: textOf(at('8:0', LOWER), at('8:0', UPPER)),
    },
    'lives stay apart': { a: textOf(at('9:0')), b: textOf(at('7:0', ALL, 'b')) },
    'a life that advances for some keys comes last': {
      a: textOf(at('7:0'), at('9:0', ALL, 'b')),
      b: textOf(at('6:0', LOWER), at('8:0', UPPER)),
    },
    ...(await randomCases(fc.record({ a: randomText, b: randomText }), 6)),
  },
  filterBatch: {
    'the empty frontier': asked([], at('7:3')),
    'an earlier batch': asked([at('7:3')], at('7:2')),
    'the last batch': asked([at('7:3')], at('7:3')),
    'the next batch': asked([at('7:3')], at('7:4')),
    'another origin': asked([at('7:3')], { ...at('7:2'), origin: 'west' }),
    'another life': asked([at('7:3')], at('7:2', ALL, 'b')),
    'a place for all lives counts for each life': asked([forAllLives(at('7:3'))], at('7:2')),
    'a life does not count for a batch without one': asked([at('7:3')], forAllLives(at('7:2'))),
    'a life and all lives complete each other': asked([at('7:3', LOWER), forAllLives(at('7:3', UPPER))], at('7:3')),
    'the lower keys are seen': asked([at('7:3', LOWER), at('7:2', UPPER)], at('7:3')),
    'the upper keys are seen': asked([at('7:3', UPPER)], at('7:3')),
    'only the last hash is new': asked([at('7:3', { start: 0, end: 0xfffe })], at('7:3')),
    'a message without a key counts at the start of the range': asked([at('7:3', quarter(2))], at('7:3', UPPER)),
    'the first bucket hash is seen': asked([at('7:3:0')], at('7:3')),
    'the lower bucket hashes are seen': asked([at('7:3:32767')], at('7:3')),
    'a seen part': asked([at('7:3:32767')], at('7:3:32767')),
    ...(await randomCases(
      fc.tuple(randomPlaces, randomPlace).map(([places, place]) => asked(places, place)),
      6,
    )),
  },
  compactFrontier: {
    'the empty frontier': compacting(),
    'only places for all lives': compacting(...lives(1).map(forAllLives)),
    'four lives stay as they are': compacting(...lives(4)),
    'the fifth life reaches its end': compacting(...lives(5)),
    'a life reaches its end only where a later life has passed it': compacting(
      at('9:0', quarter(0), 'old'),
      ...lives(4),
      at('10:0', UPPER, 'new'),
      at('9:0', quarter(1), 'new'),
    ),
    'sixteen lives keep their names': compacting(...lives(16)),
    'earlier lives count for all lives': compacting(...lives(18)),
    'a life that has ended a day ago': compacting(at('7:0'), at(`${7 + DAY}:0`, ALL, 'b')),
    'a life that has ended more than a day ago': compacting(at('7:0'), at(`${8 + DAY}:0`, ALL, 'b')),
    'the places for all lives come first, and reach their end': compacting(
      at('9:0'),
      forAllLives(at('7:0', LOWER)),
      forAllLives(at('8:0', UPPER)),
    ),
    'each origin has its own lives': compacting(at('7:0'), { ...at(`${8 + DAY}:0`, ALL, 'b'), origin: 'west' }),
  },
};
