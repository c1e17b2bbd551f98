import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  comparePositions,
  formatSourcePosition,
  isSameEntry,
  parseSourcePosition,
} from '../../../src/modules/entry/index.js';
import { arbSourcePosition } from '../../../src/testing/positions.js';

const compare = (a: string, b: string) => comparePositions(parseSourcePosition(a), parseSourcePosition(b));

describe('comparePositions', () => {
  it.each([
    ['7:9', '7:10'],
    ['9:99', '10:0'],
    ['7:3:0', '7:3:1'],
    ['7:3:9', '7:3:10'],
    ['7:3:65535', '7:4:0'],
    ['7:3:65534', '7:3'],
    ['7:3:0', '7:3'],
    ['7:3', '7:4:0'],
  ])(
    'position %s comes before %s, because positions are compared as numbers (B02 equal part positions)',
    (before, after) => {
      expect(compare(before, after)).toBe(-1);
      expect(compare(after, before)).toBe(1);
    },
  );

  it('a position without a part number is equal to the position of the last part of its entry (R11 parts)', () => {
    expect(compare('7:3', '7:3:65535')).toBe(0);
  });

  it.each([
    ['9007199254740992:0', '9007199254740993:0'],
    ['0:9007199254740992', '0:9007199254740993'],
    ['9223372036854775806:1', '9223372036854775807:0'],
    ['9223372036854775807:9223372036854775806', '9223372036854775807:9223372036854775807'],
  ])('positions %s and %s are different, although their ids exceed 2^53 (B46 rounded ids)', (before, after) => {
    expect(compare(before, after)).toBe(-1);
    expect(isSameEntry(parseSourcePosition(before), parseSourcePosition(after))).toBe(false);
  });

  it('positions are ordered by ledger, entry and part, and a missing part counts as 0xFFFF', async () => {
    await fc.assert(
      fc.property(arbSourcePosition(), arbSourcePosition(), (a, b) => {
        const rank = (p: typeof a) => (p.ledgerId << 80n) + (p.entryId << 16n) + BigInt(p.part ?? 0xffff);
        const difference = rank(a) - rank(b);
        expect(comparePositions(a, b)).toBe(difference < 0n ? -1 : difference > 0n ? 1 : 0);
        expect(isSameEntry(a, b)).toBe(rank(a) >> 16n === rank(b) >> 16n);
      }),
    );
  });

  it('a position that is formatted as text and parsed stays the same (E10 position property)', async () => {
    await fc.assert(
      fc.property(arbSourcePosition(), (position) => {
        expect(parseSourcePosition(formatSourcePosition(position))).toEqual(position);
      }),
    );
  });
});
