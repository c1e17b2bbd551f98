/** The checks of `npm run demo`. The gate runs the demo itself. */
import { expect, it } from 'vitest';
import { checkConsumed } from '../../../examples/demo/checks.js';

const first = { key: 'anna', value: '0' };
const second = { key: 'anna', value: '1' };
const ofWest = { key: 'anna', value: '2' };
const written = new Map([
  ['east', [first, second]],
  ['west', [ofWest]],
]);

it.each([
  { has: 'each message, with the origins mixed', consumed: [first, ofWest, second], once: true, inOrder: true },
  { has: 'a missing message', consumed: [first, ofWest], once: false, inOrder: true },
  { has: 'a duplicate', consumed: [first, second, second, ofWest], once: false, inOrder: true },
  { has: 'a changed key', consumed: [first, second, { ...ofWest, key: 'ben' }], once: false, inOrder: true },
  { has: 'a foreign message', consumed: [first, second, ofWest, { ...first, value: '3' }], once: false, inOrder: true },
  { has: 'a swap within one origin', consumed: [second, first, ofWest], once: true, inOrder: false },
])('the demo judges a consumer with $has: once $once, in order $inOrder', ({ consumed, once, inOrder }) => {
  expect(checkConsumed('north', written, consumed).map(({ passed }) => passed)).toEqual([once, inOrder]);
});
