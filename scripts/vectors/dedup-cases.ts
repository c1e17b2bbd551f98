/** The inputs of the vectors for the dedup keys. */
import fc from 'fast-check';
import { type DedupSnapshot, FULL_RANGE } from 'isthmus/core';
import { randomCases } from './inputs.js';
import type { Inputs, OfferJson } from './operations.js';

const LOWER = { start: 0, end: 0x7fff };
const UPPER = { start: 0x8000, end: 0xffff };

const sends = (...offers: Omit<OfferJson, 'producer'>[]) => ({
  offers: offers.map((offer) => ({ producer: 'a', ...offer })),
});
const splitOf = (snapshot: DedupSnapshot) => ({ parents: [{ range: FULL_RANGE, snapshot }] });
const mergeOf = (lower: DedupSnapshot, upper: DedupSnapshot) => ({
  parents: [
    { range: LOWER, snapshot: lower },
    { range: UPPER, snapshot: upper },
  ],
});

const arbSend = fc
  .record({ producer: fc.constantFrom('a', 'b'), entry: fc.integer({ min: 1, max: 3 }), kind: fc.nat({ max: 5 }) })
  .map(({ producer, entry, kind }): OfferJson => {
    const previous = entry === 1 || kind === 5 ? {} : { previous: `7:${entry - 1}` };
    if (kind < 2) return { producer, position: `7:${entry}:32767`, ...previous };
    return { producer, position: `7:${entry}`, ...previous, lowestHash: kind === 2 ? 0x8000 : 0 };
  });

export const DEDUP_KEYS: Inputs = {
  producerKey: {
    'a segment': { cluster: 'east', segmentId: 5, createdAtMs: 1_700_000_000_000 },
    'a partition of a classic topic has no creation time': { cluster: 'east', segmentId: 5, createdAtMs: 0 },
  },
  comparePositions: {
    'equal positions': { a: '7:3', b: '7:3' },
    'ids are compared as numbers': { a: '7:10', b: '7:9' },
    'the ledger counts before the entry': { a: '7:9', b: '8:0' },
    'the entry counts before the part': { a: '7:3:65535', b: '7:4:0' },
    'parts are ordered by their index': { a: '7:3:32767', b: '7:3:16383' },
    'a whole entry comes after its first part': { a: '7:3', b: '7:3:32767' },
    'a whole entry equals its last part': { a: '7:3', b: '7:3:65535' },
    'ids above 2^53 are exact': { a: '7:9007199254740992', b: '7:9007199254740993' },
    'an id above 2^63-1 is refused': { a: '9223372036854775808:0', b: '7:3' },
    'a part index above 65535 is refused': { a: '7:3:65536', b: '7:3' },
    'a negative id is refused': { a: '7:-1', b: '7:3' },
  },
  offer: {
    'a repeated entry is a duplicate': sends(
      { position: '7:1' },
      { position: '7:2', previous: '7:1' },
      { position: '7:1' },
      { position: '7:2', previous: '7:1' },
    ),
    'a missing send is a gap': sends({ position: '7:1' }, { position: '7:3', previous: '7:2' }),
    'a missing first send is a gap': sends({ position: '7:2', previous: '7:1' }),
    'a send without a previous one may skip entries': sends({ position: '7:1' }, { position: '8:5' }),
    'an entry whose write failed is accepted again': sends({ position: '7:1', writeFails: true }, { position: '7:1' }),
    'each producer has its own position': {
      offers: [
        { producer: 'a', position: '7:2' },
        { producer: 'b', position: '7:1' },
      ],
    },
    'the parts of an entry are accepted in order': sends(
      { position: '7:1:32767' },
      { position: '7:1:65535', previous: '7:1:32767', lowestHash: 0x8000 },
      { position: '7:1' },
    ),
    'a batch that overlaps a stored part is refused': sends(
      { position: '7:1:32767' },
      { position: '7:1', lowestHash: 0x7fff },
      { position: '7:1', lowestHash: 0x8000 },
    ),
    'an incomplete chunked message and the source range are remembered': sends({
      position: '7:2',
      completeTo: '7:1',
      sourceRange: LOWER,
    }),
    ...randomCases(fc.record({ offers: fc.array(arbSend, { minLength: 6, maxLength: 8 }) })),
  },
  inherit: {
    'a split keeps each position': splitOf({ producers: { a: '7:3', b: '2:1:32767' } }),
    'a merge keeps the lowest position': mergeOf({ producers: { a: '7:3' } }, { producers: { a: '7:9' } }),
    'a merge forgets a producer that one parent does not know': mergeOf({ producers: { a: '7:3' } }, { producers: {} }),
    'a merge ignores a parent outside the source range': mergeOf(
      { producers: { a: '7:3' }, sourceRanges: { a: LOWER } },
      { producers: {} },
    ),
    'the position goes back before an incomplete chunked message': splitOf({
      producers: { a: '7:3' },
      completeTo: { a: '7:1' },
    }),
    'a producer whose first message is incomplete is forgotten': splitOf({
      producers: { a: '7:3' },
      completeTo: { a: null },
    }),
  },
};
