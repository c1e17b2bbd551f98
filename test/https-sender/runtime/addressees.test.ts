import { expect, it } from 'vitest';
import { addresseesAtStart, readdressed } from '../../../src/https-sender/runtime/addressees.js';

const url = 'https://narad.example';
const STORED = [
  { from: 0, topic: 'a', url },
  { from: 5, topic: 'b', url },
];

it.each([
  ['c', 4, 6, 'a0 b5 c6'],
  ['b', 4, 6, 'a0 b5'],
  ['a', 4, 6, 'a0 b5 a6'],
  ['a', 4, 5, 'a0'],
  ['a', 5, 6, 'b5 a6'],
  ['c', 6, 6, 'c6'],
])('a start with topic %s and records from %i before %i gives the addressees %s', (topic, first, next, expected) => {
  const addressees = addresseesAtStart(STORED, { topic, url }, { first, next });
  expect(addressees.map((one) => `${one.topic}${one.from}`).join(' ')).toBe(expected);
});

it('a missing topic frees only the records that were stored for it on the same server', () => {
  const elsewhere = { from: 9, topic: 'a', url: 'https://other.example' };
  const addressees = readdressed([...STORED, elsewhere], 'a', { topic: 'c', url });
  expect(addressees).toEqual([{ from: 0, topic: 'c', url }, STORED[1], elsewhere]);
});
