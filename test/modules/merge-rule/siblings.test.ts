import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { boundariesOf, type Shape, shapeOf } from '../../../src/modules/join-lattice/internal.js';
import { createLayout, type Layout, mergeSegments, splitSegment } from '../../../src/modules/layout/index.js';
import { siblingBoundaries } from '../../../src/modules/merge-rule/index.js';
import { arbShape } from '../../../src/testing/layouts.js';

const nowMs = 1_700_000_000_000;

function shapeAt(...boundaries: number[]): Shape {
  return shapeOf(createLayout({ boundaries, nowMs }));
}

/** A recursive reference implementation of `siblingBoundaries`, used as a test oracle. */
function told(start: number, last: number, inside: readonly number[]): number[] {
  if (inside.length === 0) return [];
  const middle = start + Math.floor((last - start) / 2) + 1;
  const zeros = (boundary: number) => /0*$/.exec(boundary.toString(2))?.[0].length ?? 0;
  const [roundest = 0] = [...inside].sort((a, b) => zeros(b) - zeros(a) || a - b);
  const root = inside.includes(middle) ? middle : roundest;
  const left = inside.filter((boundary) => boundary < root);
  const right = inside.filter((boundary) => boundary > root);
  if (left.length === 0 && right.length === 0) return [root];
  return [...told(start, root - 1, left), ...told(root, last, right)];
}

function toldOnBase(shape: Shape, base: readonly number[]): number[] {
  const boundaries = boundariesOf(shape);
  const grid = [0, ...boundaries.filter((boundary) => base.includes(boundary)), 65536];
  return grid.slice(1).flatMap((end, i) => {
    const start = grid[i] as number;
    return told(
      start,
      end - 1,
      boundaries.filter((boundary) => start < boundary && boundary < end),
    );
  });
}

describe('siblingBoundaries', () => {
  it('siblingBoundaries agrees with a second implementation for all layouts and initial boundaries (C10 siblings)', async () => {
    await fc.assert(
      fc.property(arbShape({ maxCells: 14 }), arbShape(), (shape, baseShape) => {
        const base = boundariesOf(baseShape);
        expect(siblingBoundaries(shape, base)).toEqual(toldOnBase(shape, base));
        expect(siblingBoundaries(shape)).toEqual(toldOnBase(shape, []));
      }),
      { numRuns: 500 },
    );
  });

  it.each<[string, number[], number[], number[]]>([
    ['a single segment has no siblings', [], [], []],
    ['the two halves of the hash range are siblings', [0x8000], [], [0x8000]],
    ['a boundary with another split on one side is not between siblings', [0x4000, 0x8000], [], [0x4000]],
    ['four quarters are two pairs of siblings', [0x4000, 0x8000, 0xc000], [], [0x4000, 0xc000]],
    [
      'if no boundary is the midpoint, the hash range is first divided at the boundary with the most trailing zero bits',
      [0x4000, 0x5555],
      [],
      [0x5555],
    ],
    [
      'if several boundaries have the most trailing zero bits, the hash range is first divided at the lowest one',
      [0x4000, 0xc000],
      [],
      [0xc000],
    ],
    ['the initial boundaries of a topic are never between siblings', [0x5555, 0xaaaa], [0x5555, 0xaaaa], []],
    [
      'a range between initial boundaries of the topic is divided at its own midpoint',
      [0x5555, 0x8000, 0xaaaa],
      [0x5555, 0xaaaa],
      [0x8000],
    ],
    ['an initial boundary of the topic that no longer exists is ignored', [0x5555], [0x5555, 0xaaaa], []],
    ['a single boundary that is not an initial one of the topic is between siblings', [0x5555], [], [0x5555]],
    ['boundaries at the first and the last hash', [1, 0xffff], [], [0xffff]],
  ])('siblings are the two segments that result from one split: %s (C10 siblings)', (_, boundaries, base, expected) => {
    expect(siblingBoundaries(shapeAt(...boundaries), base)).toEqual(expected);
  });

  it('merging siblings in any order undoes all splits at midpoints (C10 siblings)', async () => {
    const history = fc.record({
      segments: fc.integer({ min: 1, max: 12 }),
      picks: fc.array(fc.nat(), { maxLength: 20 }),
    });
    await fc.assert(
      fc.property(history, fc.array(fc.nat(), { maxLength: 30 }), ({ segments, picks }, mergePicks) => {
        const first = createLayout({ segments, nowMs });
        let layout: Layout = picks.reduce((grown, pick) => {
          const segment = grown.active[pick % grown.active.length];
          const split = splitSegment(grown, segment?.segmentId ?? 0, { nowMs });
          expect(siblingBoundaries(shapeOf(split), split.base)).toContain(
            split.segments.get(split.nextSegmentId - 1)?.range.start,
          );
          return split;
        }, first);
        for (const pick of [...mergePicks, ...Array(40).fill(0)]) {
          const siblings = siblingBoundaries(shapeOf(layout), layout.base);
          const boundary = siblings[pick % siblings.length];
          if (boundary === undefined) break;
          const at = layout.active.findIndex((segment) => segment.range.start === boundary);
          const [left, right] = [layout.active[at - 1]?.segmentId ?? -1, layout.active[at]?.segmentId ?? -1];
          layout = mergeSegments(layout, left, right, { nowMs });
        }
        // After all sibling segments are merged, only the topic's initial segments remain. If their count was a power of two,
        // they are siblings too, and merge into a single segment.
        const rest = layout.base === undefined ? [] : boundariesOf(shapeOf(first));
        expect(boundariesOf(shapeOf(layout))).toEqual(rest);
      }),
    );
  });

  it('siblingBoundaries works for 4,096 segments that were not split in the middle, and for 4,096 nested splits', () => {
    const odd = shapeAt(...Array.from({ length: 4096 }, (_, i) => i * 16 + 1));
    expect(siblingBoundaries(odd)).toEqual(toldOnBase(odd, []));
    const chain = shapeAt(...Array.from({ length: 4096 }, (_, i) => i * 2 + 1));
    expect(siblingBoundaries(chain)).toEqual([8191]);
  });
});
