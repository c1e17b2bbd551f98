import { expect, it } from 'vitest';
import { isFilling, type QuotaSample, withSample } from '../../../../../src/pulsar/classic/decide/index.js';

it.each([
  ['rests below 80 %', [0.7, 0.7, 0.7], false],
  ['rests at 80 %', [0.8], true],
  ['grows fast below one half', [0, 0.2, 0.4], false],
  ['would fill the quota within ten minutes', [0.5, 0.52, 0.54], true],
  ['grows, and has just dipped below one half', [0.3, 0.52, 0.48], true],
  ['would fill it later', [0.5, 0.51, 0.52], false],
  ['has grown only between two looks', [0.1, 0.6], false],
  ['has rested for two minutes after its growth', [0, 0.6, 0.6, 0.6, 0.6, 0.6, 0.6, 0.6], false],
])(
  'a backlog that %s, with the fractions %j at intervals of 20 s, is filling its quota: %s',
  (_, fractions, expected) => {
    const samples = fractions
      .map((used, i) => ({ used, atMs: i * 20_000 }))
      .reduce<readonly QuotaSample[]>(withSample, []);
    expect(isFilling(samples)).toBe(expected);
  },
);
