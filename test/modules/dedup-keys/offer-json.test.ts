import { parseSourcePosition as at, formatOffer, type Offer, type OfferJson, parseOffer } from 'isthmus/dedup-keys';
import { expect, it } from 'vitest';
import { errorOf } from '../error-of.js';

const LARGEST = '9223372036854775807:9223372036854775807:0';
const numbers = { lowestHash: 0, checksum: 0, sourceRange: { start: 1, end: 2 } };
const first = { position: '7:2', previous: null };

it.each<[OfferJson, Offer]>([
  [first, { position: at('7:2'), previous: undefined }],
  [
    { ...first, completeTo: null },
    { position: at('7:2'), previous: undefined, completeTo: null },
  ],
  [
    { position: LARGEST, previous: '7:2:9', completeTo: '7:0', incomplete: ['7:1'], ...numbers },
    { position: at(LARGEST), previous: at('7:2:9'), completeTo: at('7:0'), incomplete: [at('7:1')], ...numbers },
  ],
])('an offer is written as %j, and read back whole', (json, offer) => {
  expect(formatOffer(offer)).toStrictEqual(json);
  expect(parseOffer({ ...json, unknown: 1 })).toStrictEqual(offer);
});

it.each([
  [JSON.stringify(first), /the offer is .*must be an object/],
  [{ position: '7:2' }, /must have `previous`/],
  [{ previous: null }, /`position` of the offer is the source position undefined/],
  [{ ...first, previous: '' }, /`previous` of the offer/],
  [{ ...first, completeTo: 7 }, /`completeTo` of the offer/],
  [{ ...first, completeTo: null, incomplete: ['7'] }, /`incomplete\[0\]` of the offer/],
  [{ ...first, incomplete: '7:1' }, /incomplete is "7:1": must be an array/],
  [{ ...first, lowestHash: '9' }, /lowestHash is "9"/],
  [{ ...first, sourceRange: [0, 9] }, /sourceRange is \[0,9\]/],
  [{ ...first, checksum: -1 }, /checksum is -1/],
])('parseOffer names the fault in %j', (json, message) => {
  expect(errorOf(() => parseOffer(json)).message).toMatch(message);
});
