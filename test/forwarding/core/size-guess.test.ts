/** When failed writes pause the guessing of sizes, and for how long. */
import { expect, it } from 'vitest';
import { SizeGuess } from '../../../src/forwarding/core/flow/size-guess.js';

it.each([
  ['failures at the same time count once', [0, 0, 0], 1, 'byCount'],
  ['rare failures begin no pause', [0, 20, 40], 41, 'byCount'],
  ['three failures begin a pause', [0, 1, 2], 61, 'wholeRead'],
  ['the first pause ends after a minute', [0, 1, 2], 62, 'byCount'],
  ['the pause grows if the failures return at once', [0, 1, 2, 63, 64, 65], 300, 'wholeRead'],
  ['the pause is short again after a quiet time', [0, 1, 2, 200, 201, 202], 262, 'byCount'],
])('%s', (_, failureSeconds, second, expected) => {
  const clock = { nowMs: 0 };
  const guess = new SizeGuess(clock, false);
  for (const at of failureSeconds) {
    clock.nowMs = 1_000 * at;
    guess.takeFailure();
  }
  clock.nowMs = 1_000 * second;
  expect(guess.unknownSize).toBe(expected);
});
