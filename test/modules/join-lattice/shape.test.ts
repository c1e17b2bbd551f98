import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  isAtLeastAsFine,
  joinShapes,
  parseShape,
  type Shape,
  shapeOf,
} from '../../../src/modules/join-lattice/index.js';
import { createLayout, splitSegment } from '../../../src/modules/layout/index.js';
import { equalWidthSplits } from '../../../src/modules/ring/index.js';
import { arbLayout, arbShape } from '../../../src/testing/layouts.js';
import { cases } from '../../support/cases.js';

const nowMs = 1_700_000_000_000;

/** Builds a shape. Each segment is given by its first hash and its bucket boundaries. */
function shape(...cells: [start: number, splits?: number[]][]): Shape {
  return {
    cells: cells.map(([start, entryBucketSplits = []], i) => ({
      range: { start, end: (cells[i + 1]?.[0] ?? 65536) - 1 },
      entryBucketSplits,
    })),
  };
}

function asArray({ cells }: Shape): string[] {
  return cells.flatMap(({ range, entryBucketSplits }) => {
    const splits = entryBucketSplits.join();
    return Array.from({ length: range.end - range.start + 1 }, (_, i) => `${i === 0 ? '|' : ''}${splits}`);
  });
}

function union(a = '', b = ''): string {
  const numbers = [...a.replace('|', '').split(','), ...b.replace('|', '').split(',')].filter(Boolean).map(Number);
  const splits = [...new Set(numbers)].sort((x, y) => x - y).join();
  return `${a.startsWith('|') || b.startsWith('|') ? '|' : ''}${splits}`;
}

it('isAtLeastAsFine needs every segment boundary and every bucket boundary of the other shape', () => {
  const fine = shape([0, [100, 200]], [0x8000, [100]]);
  expect(isAtLeastAsFine(fine, shape([0, [100]]))).toBe(true);
  expect(isAtLeastAsFine(fine, shape([0, [200]]))).toBe(false);
  expect(isAtLeastAsFine(fine, shape([0], [0x4000]))).toBe(false);
});

describe('joining layouts, algebraic rules', () => {
  const two = fc.tuple(arbShape(), arbShape());
  const three = fc.tuple(arbShape(), arbShape(), arbShape());

  it('joining a layout with itself, or with one whose boundaries it already has, returns the same object (C2 semilattice)', async () => {
    await fc.assert(
      fc.property(two, ([a, b]) => {
        expect(joinShapes(a, a)).toBe(a);
        const join = joinShapes(a, b);
        expect(joinShapes(join, a)).toBe(join);
        expect([b, join]).toContain(joinShapes(b, join));
      }),
    );
  });

  it('the order in which layouts are joined does not matter (C2 semilattice)', async () => {
    await fc.assert(
      fc.property(three, ([a, b, c]) => {
        expect(joinShapes(b, a)).toEqual(joinShapes(a, b));
        expect(joinShapes(joinShapes(a, b), c)).toEqual(joinShapes(a, joinShapes(b, c)));
        expect(joinShapes(a, b, c)).toEqual(joinShapes(joinShapes(a, b), c));
      }),
    );
  });

  it('joining two layouts keeps all boundaries of both and adds no others (C2 semilattice)', async () => {
    await fc.assert(
      fc.property(three, ([a, b, c]) => {
        const join = joinShapes(a, b);
        expect(isAtLeastAsFine(join, a) && isAtLeastAsFine(join, b)).toBe(true);
        expect(isAtLeastAsFine(c, join)).toBe(isAtLeastAsFine(c, a) && isAtLeastAsFine(c, b));
        expect(isAtLeastAsFine(joinShapes(a, b, c), join)).toBe(true);
      }),
    );
  });
});

describe('joinShapes', () => {
  it('at every segment hash, the union of two shapes has the segment and bucket boundaries of both (C1 union)', async () => {
    await fc.assert(
      fc.property(arbShape(), arbShape(), (a, b) => {
        const [arrayA, arrayB] = [asArray(a), asArray(b)];
        const join = joinShapes(a, b);
        const unions = new Map<string, string>();
        const wrong = asArray(join).findIndex((here, hash) => {
          const pair = `${arrayA[hash]}+${arrayB[hash]}`;
          const expected = unions.get(pair) ?? union(arrayA[hash], arrayB[hash]);
          unions.set(pair, expected);
          return here !== expected;
        });
        expect(wrong).toBe(-1);
        expect(parseShape(join)).toEqual(join);
      }),
      { numRuns: cases(20) },
    );
  });

  it.each<[string, Shape, Shape, Shape]>([
    ['segment boundaries', shape([0], [0x8000]), shape([0], [0x4000]), shape([0], [0x4000], [0x8000])],
    [
      'equal-width buckets, 2 and 4',
      shape([0, [0x8000]]),
      shape([0, [0x4000, 0x8000, 0xc000]]),
      shape([0, [0x4000, 0x8000, 0xc000]]),
    ],
    [
      'bucket boundaries of a segment that the other layout splits',
      shape([0, [7]]),
      shape([0], [0x8000, [9]]),
      shape([0, [7]], [0x8000, [7, 9]]),
    ],
    ['boundaries at the first and the last hash', shape([0], [1]), shape([0], [0xffff]), shape([0], [1], [0xffff])],
  ])('joining two layouts keeps all boundaries of both, with %s', (_, a, b, expected) => {
    expect(joinShapes(a, b)).toEqual(expected);
  });

  it('joining layouts with 3 and with 4 buckets gives the same boundaries in any order (B57 layouts that do not nest)', () => {
    const shapes = [
      shape([0, equalWidthSplits(3)], [0x8000, equalWidthSplits(3)]),
      shape([0, equalWidthSplits(4)], [0x5555, equalWidthSplits(4)], [0xaaaa, equalWidthSplits(4)]),
      shape([0], [1], [0xffff]),
    ];
    const buckets = [0x4000, 0x5555, 0x8000, 0xaaaa, 0xc000];
    const expected = shape(
      [0, buckets],
      [1, buckets],
      [0x5555, buckets],
      [0x8000, buckets],
      [0xaaaa, buckets],
      [0xffff, buckets],
    );
    for (const [i, j, k] of [
      [0, 1, 2],
      [0, 2, 1],
      [1, 0, 2],
      [1, 2, 0],
      [2, 0, 1],
      [2, 1, 0],
    ]) {
      const [a, b, c] = [shapes[i ?? 0], shapes[j ?? 0], shapes[k ?? 0]] as [Shape, Shape, Shape];
      expect(joinShapes(a, b, c)).toEqual(expected);
      expect(joinShapes(a, joinShapes(b, c), c, a)).toEqual(expected);
    }
  });

  it('the union of two shapes reuses the input objects for unchanged segments', () => {
    const [a, b] = [shape([0, [7]], [0x8000, [9]]), shape([0], [0x4000], [0x8000, [5, 9]])];
    expect(joinShapes(a, b).cells[2]).toBe(b.cells[2]);
    expect(joinShapes(b, a).cells[2]).toBe(b.cells[2]);
  });

  it('joining works for two layouts with 4,096 segments each and no common boundary', () => {
    const comb = (offset: number, splits: number[]) =>
      shape(
        [0, splits],
        ...Array.from({ length: 4095 }, (_, i): [number, number[]] => [(i + 1) * 16 + offset, splits]),
      );
    const join = joinShapes(comb(0, [7]), comb(8, [9]));
    expect(join.cells).toHaveLength(8191);
    expect(join.cells.every((cell, i) => cell.range.start === (i === 0 ? 0 : (i + 1) * 8))).toBe(true);
    expect(new Set(join.cells.map((cell) => cell.entryBucketSplits)).size).toBe(1);
  });
});

describe('shapeOf and parseShape', () => {
  it('shapeOf returns the boundaries of active segments only (C4 valid shapes)', async () => {
    await fc.assert(
      fc.property(arbLayout(), (layout) => {
        expect(shapeOf(layout)).toEqual(parseShape(shapeOf(layout)));
        expect(shapeOf(layout).cells.map((cell) => cell.range)).toEqual(layout.active.map((segment) => segment.range));
      }),
    );
    const split = splitSegment(createLayout({ nowMs }), 0, { nowMs });
    expect(shapeOf(split).cells).toHaveLength(2);
  });

  it.each<[string, unknown, RegExp]>([
    ['null', null, /shape is null/],
    ['an object without cells', {}, /array of cells/],
    ['an empty list of cells', { cells: [] }, /cells end before 0/],
    ['a first cell that does not start at 0', { cells: shape([1]).cells }, /cells\[0\]\.range\.start is 1, not 0/],
    [
      'a gap between two cells',
      { cells: [shape([0], [9]).cells[0], shape([0], [10]).cells[1]] },
      /cells\[1\]\.range\.start is 10, not 9/,
    ],
    [
      'cells that overlap',
      { cells: [shape([0], [9]).cells[0], shape([0], [8]).cells[1]] },
      /cells\[1\]\.range\.start is 8, not 9/,
    ],
    ['a last cell that ends before 65535', { cells: shape([0], [9]).cells.slice(0, 1) }, /cells end before 9/],
    ['a number instead of a cell', { cells: [7] }, /cells\[0\]\.range is undefined/],
    [
      'an end beyond the safe integers',
      { cells: [{ range: { start: 0, end: 2 ** 63 }, entryBucketSplits: [] }] },
      /cells\[0\]\.range/,
    ],
    [
      'a cell without bucket boundaries',
      { cells: [{ range: { start: 0, end: 65535 } }] },
      /cells\[0\]\.entryBucketSplits is undefined/,
    ],
    ['a repeated bucket boundary', shape([0, [5, 5]]), /cells\[0\]\.entryBucketSplits holds 5 after 5/],
    ['a bucket boundary at 0', shape([0], [9, [0]]), /cells\[1\]\.entryBucketSplits holds 0/],
    ['a bucket boundary beyond 65535', shape([0, [65536]]), /entryBucketSplits holds 65536/],
    ['a sparse list of cells', { cells: new Array(2) }, /cells\[0\]/],
  ])('parseShape refuses %s and names the field (C4 valid shapes)', (_, value, message) => {
    expect(() => parseShape(value)).toThrow(
      expect.objectContaining({ code: 'invalidShape', message: expect.stringMatching(message) }),
    );
  });

  it('parseShape copies its input, without unknown fields (C4 valid shapes)', () => {
    const outside = { cells: [{ range: { start: 0, end: 65535, x: 1 }, entryBucketSplits: [7], y: 2 }], z: 3 };
    const parsed = parseShape(outside);
    outside.cells[0]?.entryBucketSplits.push(1);
    expect(parsed).toEqual(shape([0, [7]]));
  });
});
