import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { missingDirections } from '../../../../src/supervisor/core/routing/index.js';

const parse = (text: string) => text.split(' ').map(([from = '', to = '']) => [from, to] as const);

describe('missingDirections', () => {
  it.each([
    ['ab', ''],
    ['ab ba', ''],
    ['ab bc', 'abc'],
    ['ab bc ac', ''],
    ['ab ac', ''],
    ['ab ba bc cb', 'abc cba'],
    ['ab bc cd', 'abc acd bcd'],
  ])('the directions %j lack %j, each as source, relay and destination', (directions, missing) => {
    const found = missingDirections(parse(directions)).map(({ from, via, to }) => from + via + to);
    expect(found.join(' ')).toBe(missing);
  });

  it('no direction is missing after the missing ones were added', async () => {
    const pair = fc.uniqueArray(fc.constantFrom(...'abcde'), { minLength: 2, maxLength: 2 });
    await fc.assert(
      fc.property(fc.array(pair, { minLength: 1 }), (pairs) => {
        const directions = parse(pairs.map((one) => one.join('')).join(' '));
        const added = missingDirections(directions).map(({ from, to }) => [from, to] as const);
        expect(missingDirections([...directions, ...added])).toEqual([]);
      }),
    );
  });
});
