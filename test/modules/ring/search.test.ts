import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { covers, type HashRange, overlapSearch, overlaps, withoutIncluded } from '../../../src/modules/ring/index.js';

const arbRange = fc
  .tuple(fc.nat(200), fc.oneof(fc.nat(3), fc.nat(200)))
  .map(([start, width]): HashRange => ({ start, end: start + width }));
const arbItems = fc.array(fc.record({ range: arbRange, rank: fc.nat(2) }), { maxLength: 80, size: 'max' });

describe('the search for ranges', () => {
  it('finds the same items in the same order as a visit of all items', async () => {
    await fc.assert(
      fc.property(arbItems, fc.array(arbRange, { minLength: 40, maxLength: 40 }), (items, ranges) => {
        const expected = ranges.map((range) => items.filter((item) => overlaps(item.range, range)));
        expect(ranges.map(overlapSearch(items))).toEqual(expected);
      }),
    );
  });

  it('leaves out each included item, and keeps the first of equal items', async () => {
    await fc.assert(
      fc.property(arbItems, (drawn) => {
        const items = drawn.map((item, index) => ({ ...item, index }));
        type Item = (typeof items)[number];
        const includes = (outer: Item, inner: Item) => covers(outer.range, inner.range) && outer.rank >= inner.rank;
        let expected: Item[] = [];
        for (const item of items) {
          if (expected.some((other) => includes(other, item))) continue;
          expected = [...expected.filter((other) => !includes(item, other)), item];
        }
        expect(withoutIncluded(items, includes)).toEqual(expected);
      }),
    );
  });
});
