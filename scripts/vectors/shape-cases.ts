/** The inputs of the vectors for the join lattice and the merge rule. */
import fc from 'fast-check';
import { type ColdMarks, FULL_RANGE, type NextShapeInput, NO_MARKS, type Shape } from 'isthmus/core';
import { arbShape } from 'isthmus/testing';
import { arbMergeInput } from '../../src/testing/laws/merge-rule.js';
import { randomCases, shape } from './inputs.js';
import type { Inputs } from './operations.js';

export const JOIN_LATTICE: Inputs = {
  joinShapes: {
    'equal shapes': { a: shape([0x8000], 2), b: shape([0x8000], 2) },
    'the first shape is finer': { a: shape([0x4000, 0x8000], 4), b: shape([0x8000], 2) },
    'the second shape is finer': { a: shape([]), b: shape([0x8000]) },
    'each cluster has split another segment': { a: shape([0x4000, 0x8000]), b: shape([0x8000, 0xc000]) },
    'two segments and three segments': { a: shape([0x8000]), b: shape([0x5555, 0xaaaa]) },
    'two buckets and three buckets give unequal buckets': { a: shape([], 2), b: shape([], 3) },
    'one shape has more segments, the other more buckets': { a: shape([0x8000]), b: shape([], 4) },
    'the lowest and the highest boundary': { a: shape([1], [0xffff]), b: shape([0xffff], [1]) },
    ...randomCases(fc.record({ a: arbShape({ maxCells: 4 }), b: arbShape({ maxCells: 4 }) })),
  },
};

const cold = (...segments: number[]): ColdMarks => ({ segments, buckets: [] });
const coldBuckets = (...boundaries: number[]): ColdMarks => ({
  segments: [],
  buckets: [{ range: FULL_RANGE, boundaries }],
});

/** Both clusters have the shape `local`, unless `more` has other peers. */
function pair(
  local: Shape,
  localMarks: ColdMarks,
  coldMarks: ColdMarks,
  more: Partial<NextShapeInput> = {},
): NextShapeInput {
  return {
    local,
    localMarks,
    peers: [{ cluster: 'west', shape: local, coldMarks }],
    unheard: [],
    foldLimit: 64,
    ...more,
  };
}

const peers = (...shapes: Shape[]) => shapes.map((one, i) => ({ cluster: `peer-${i}`, shape: one }));
const adopting = (local: Shape, more: Partial<NextShapeInput>) => pair(local, NO_MARKS, NO_MARKS, more);
const [halves, quarters] = [shape([0x8000]), shape([0x4000, 0x8000, 0xc000])];
const [middle, all] = [cold(0x8000), cold(0x4000, 0x8000, 0xc000)];

export const MERGE_RULE: Inputs = {
  siblingBoundaries: {
    'one segment has no sibling': { shape: shape([]), base: [] },
    'two halves are siblings': { shape: halves, base: [] },
    'the middle of four quarters does not separate siblings': { shape: quarters, base: [] },
    'an initial boundary does not separate siblings': { shape: shape([0x5555, 0xaaaa]), base: [0x5555, 0xaaaa] },
    'the halves of an initial segment are siblings': { shape: shape([0x2aab, 0x5555, 0xaaaa]), base: [0x5555, 0xaaaa] },
    'without a midpoint, the boundary with the most trailing zeros is the first split': {
      shape: shape([0x1000, 0x4000, 0x5555]),
      base: [],
    },
    ...randomCases(
      arbShape().map(({ cells }) => ({ shape: shape(cells.slice(1).map(({ range }) => range.start)), base: [] })),
    ),
  },
  nextShape: {
    'siblings merge if all clusters have a cold mark': pair(halves, middle, middle),
    'a peer without a cold mark prevents the merge': pair(halves, middle, NO_MARKS),
    'a peer that has reported no marks prevents the merge': pair(halves, middle, middle, { peers: peers(halves) }),
    'a boundary without a local cold mark stays': pair(halves, NO_MARKS, middle),
    'an unheard cluster prevents the merge': pair(halves, middle, middle, { unheard: ['north'] }),
    'a peer that has already merged does not prevent the merge': pair(halves, middle, middle, {
      peers: peers(shape([])),
    }),
    'a boundary that is cold on the peer is not adopted': adopting(shape([]), {
      peers: [{ cluster: 'west', shape: halves, coldMarks: middle }],
    }),
    'only siblings merge in one step': pair(quarters, all, all),
    'an initial boundary stays': pair(shape([0x5555]), cold(0x5555), cold(0x5555), { base: [0x5555] }),
    'a split of a peer ends a pair of siblings': pair(halves, middle, middle, {
      peers: [{ cluster: 'west', shape: shape([0x4000, 0x8000]), coldMarks: middle }],
    }),
    'a bucket boundary goes if all clusters have a cold mark': pair(
      shape([], 4),
      coldBuckets(0x4000, 0xc000),
      coldBuckets(0x4000),
    ),
    'a peer beyond the segment limit is left out': adopting(halves, { peers: peers(quarters), foldLimit: 3 }),
    'peers are adopted in the order of their names while the limit allows': adopting(shape([]), {
      peers: peers(shape([0x4000]), shape([0xc000])).reverse(),
      foldLimit: 2,
    }),
    'a peer beyond the bucket limit is left out': adopting(shape([]), { peers: peers(shape([], 4)), bucketLimit: 2 }),
    'two and three equal buckets become six on a cluster that needs equal buckets': adopting(shape([], 2), {
      peers: peers(shape([], 3)),
      equalWidth: true,
    }),
    ...randomCases(arbMergeInput()),
  },
};
