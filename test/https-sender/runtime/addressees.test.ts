import { expect, it } from 'vitest';
import { addresseesAtStart } from '../../../src/https-sender/runtime/addressees.js';

const STORED = [
  { from: 0, topic: 'a' },
  { from: 5, topic: 'b' },
];

it.each([
  ['c', 4, 6, 'a0 b5 c6'],
  ['b', 4, 6, 'a0 b5'],
  ['a', 4, 6, 'a0 b5 a6'],
  ['a', 4, 5, 'a0'],
  ['a', 5, 6, 'b5 a6'],
  ['c', 6, 6, 'c6'],
])('a start with topic %s and records from %i before %i gives the addressees %s', (topic, first, next, expected) => {
  const addressees = addresseesAtStart(STORED, topic, { first, next });
  expect(addressees.map((one) => `${one.topic}${one.from}`).join(' ')).toBe(expected);
});
