import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { BucketMarks } from '../../../src/modules/merge-rule/internal.js';
import {
  both,
  equalMarks,
  MarkSweep,
  marksDownTo,
  standingMarks,
  uniteMarks,
  without,
  withoutMarks,
} from '../../../src/modules/merge-rule/marks.js';
import { equalWidthSplits } from '../../../src/modules/ring/index.js';
import { arbColdMarks } from '../../../src/testing/cold-marks.js';
import { arbShape } from '../../../src/testing/layouts.js';
import { marks, marksText, shape } from '../../replication/convergence/shorthand.js';

const FULL = { start: 0, end: 0xffff };
const arbList = fc
  .uniqueArray(fc.integer({ min: 1, max: 20 }), { maxLength: 8 })
  .map((list) => list.sort((a, b) => a - b));

describe('sorted lists', () => {
  it('`without` returns the difference of two lists, and `both` their intersection', async () => {
    await fc.assert(
      fc.property(arbList, arbList, (a, b) => {
        expect(without(a, b)).toEqual(a.filter((x) => !b.includes(x)));
        expect(both(a, b)).toEqual(a.filter((x) => b.includes(x)));
      }),
    );
  });

  it('subtracting one boundary list from another returns the original array if nothing is removed', () => {
    const list = [1, 2];
    expect(without(list, [3])).toBe(list);
  });
});

describe('which marks are valid (C11 valid marks)', () => {
  it.each<[string, string, string, string]>([
    ['the mark of a boundary between siblings stays', '0/1 8000/1', '8000', '8000'],
    ['a mark is dropped if its boundary no longer exists', '0/1', '8000', ''],
    ['a mark is dropped if its boundary no longer lies between siblings', '0/1 4000/1 8000/1', '4000 8000', '4000'],
    ['the mark of a bucket boundary stays if the segment has the boundary', '0/4', '0-ffff:2000,4000', '0-ffff:4000'],
    [
      "after a split, both new segments have the marks of the old one's bucket boundaries",
      '0/2 8000/2',
      '0-ffff:8000',
      '0-7fff:8000 8000-ffff:8000',
    ],
    [
      'after a merge, the mark of a bucket boundary stays if both old segments had it',
      '0/2',
      '0-7fff:8000 8000-ffff:8000',
      '0-ffff:8000',
    ],
    [
      'after a merge, the mark of a bucket boundary is dropped if only one old segment had it',
      '0/2',
      '0-7fff:8000',
      '',
    ],
  ])(
    'when the layout changes, cold marks that can no longer take effect are dropped: %s',
    (_, cells, told, standing) => {
      expect(marksText(standingMarks(marks(told), shape(cells)))).toBe(standing);
    },
  );

  it('the boundaries with which a topic was created cannot get cold marks (C10 siblings)', () => {
    expect(standingMarks(marks('5555'), shape('0/1 5555/1'), [0x5555]).segments).toEqual([]);
  });

  it('the generator of random cold marks marks only boundaries that exist and can be removed', async () => {
    await fc.assert(
      fc.property(
        arbShape().chain((of) => fc.tuple(fc.constant(of), arbColdMarks(of))),
        ([of, told]) => {
          expect(
            equalMarks(standingMarks(told, of), {
              ...told,
              buckets: told.buckets.filter((mark) => mark.boundaries.length > 0),
            }),
          ).toBe(true);
        },
      ),
    );
  });
});

describe('MarkSweep', () => {
  const arbBucketMarks = fc
    .uniqueArray(fc.record({ start: fc.integer({ min: 0, max: 15 }), boundaries: arbList, gap: fc.boolean() }), {
      selector: (mark) => mark.start,
      maxLength: 6,
    })
    .map((list): BucketMarks[] =>
      list
        .sort((a, b) => a.start - b.start)
        .map(({ start, boundaries, gap }, i, all) => {
          const next = all[i + 1]?.start ?? 16;
          return { range: { start, end: gap ? start : next - 1 }, boundaries };
        }),
    );

  it('`coldOver` returns only the bucket boundaries whose cold marks cover the whole given hash range', async () => {
    await fc.assert(
      fc.property(arbBucketMarks, arbList, (told, starts) => {
        const sweep = new MarkSweep(told);
        const cells = [0, ...starts].map((start, i) => ({ start, end: (starts[i] ?? 21) - 1 }));
        for (const range of cells) {
          const points = Array.from({ length: range.end - range.start + 1 }, (_, i) => range.start + i);
          const coldAt = (hash: number) =>
            told.find((mark) => mark.range.start <= hash && hash <= mark.range.end)?.boundaries ?? [];
          const naive = points.map(coldAt).reduce((a, b) => a.filter((boundary) => b.includes(boundary)));
          expect(sweep.coldOver(range)).toEqual(naive);
        }
      }),
    );
  });
});

describe('marks by operators (C12 manual operations)', () => {
  it('`uniteMarks` joins two sets of cold marks, segment by segment', () => {
    const united = uniteMarks(marks('8000 0-7fff:8000'), marks('8000-ffff:8000'), shape('0/2 8000/2'));
    expect(marksText(united)).toBe('8000 0-7fff:8000 8000-ffff:8000');
  });

  it.each<[string, string, number, string]>([
    [
      'if an operator lowers the number of buckets, all other boundaries are marked as no longer needed',
      '',
      2,
      '0-7fff:2000,4000,6000,a000,c000,e000',
    ],
    [
      'if an operator changes buckets, earlier marks in the same range stay',
      '0-7fff:2000',
      4,
      '0-7fff:2000,6000,a000,e000',
    ],
    ['if an operator changes buckets, the mark of a boundary in the new list is removed', '0-7fff:2000,4000', 8, ''],
    ['if an operator changes buckets, marks in other ranges stay', '8000-ffff:2000', 8, '8000-ffff:2000'],
  ])(
    'when an operator changes the buckets of a segment, the cold marks of their boundaries change too: %s',
    (_, before, buckets, after) => {
      const range = { start: 0, end: 0x7fff };
      const result = marksDownTo(marks(before), shape('0/8 8000/8'), range, equalWidthSplits(buckets));
      expect(marksText(result)).toBe(after);
    },
  );

  it('a request to add a boundary clears the cold mark on that boundary', () => {
    const wanted = { segments: [0x8000], buckets: [{ range: FULL, boundaries: [0x4000] }] };
    expect(marksText(withoutMarks(marks('4000 8000 0-7fff:4000,8000'), wanted))).toBe('4000 0-7fff:8000');
  });
});
