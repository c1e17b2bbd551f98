import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { boundariesOf, equalShapes, joinShapes, type Shape } from '../../../src/modules/join-lattice/internal.js';
import {
  type BucketMarks,
  type NextShape,
  type NextShapeInput,
  NO_MARKS,
  nextShape,
  type PeerState,
} from '../../../src/modules/merge-rule/internal.js';
import { standingMarks } from '../../../src/modules/merge-rule/marks.js';
import { overlaps } from '../../../src/modules/ring/index.js';
import { effectiveCaps } from '../../../src/replication/convergence/index.js';
import { arbColdMarks } from '../../../src/testing/cold-marks.js';
import { arbShape } from '../../../src/testing/layouts.js';
import { marks, peer, shape, shapeText } from '../../replication/convergence/shorthand.js';
import { cases } from '../../support/cases.js';
import { arbPeerState } from '../../support/peer-states.js';

interface Case {
  readonly local: string;
  readonly cold?: string;
  readonly base?: string;
  readonly peers?: readonly PeerState[];
  readonly unheard?: readonly string[];
  readonly foldLimit?: number;
  readonly bucketLimit?: number;
  readonly equalWidth?: boolean;
}

function input({ local, cold, base, peers = [], unheard = [], foldLimit = 64, ...more }: Case): NextShapeInput {
  const grid = base === undefined ? {} : { base: marks(base).segments };
  return { local: shape(local), localMarks: marks(cold), peers, unheard, foldLimit, ...grid, ...more };
}

function next(from: Case): string {
  return shapeText(nextShape(input(from)).shape);
}

const hotB = peer('b', '0/1 8000/1');
const coldB = peer('b', '0/1 8000/1', { cold: '8000' });

/** True if `a` has every boundary of `b`. */
const hasAllOf = (a: Shape, b: Shape) => equalShapes(joinShapes(a, b), a);

describe('the next layout of a cluster', () => {
  it.each<[string, Case, string]>([
    ['a boundary that a peer has is added (C7 demand)', { local: '0/1', peers: [hotB] }, '0/1 8000/1'],
    [
      'a boundary is not added if the only cluster that has it no longer needs it (C7 demand)',
      { local: '0/1', peers: [coldB] },
      '0/1',
    ],
    [
      'a boundary is added if one of two peers that have it still needs it (C7 demand)',
      { local: '0/1', peers: [coldB, peer('c', '0/1 8000/1')] },
      '0/1 8000/1',
    ],
    [
      'after a split, both new segments have the buckets of the old one (C7 demand, C3 inherited buckets)',
      { local: '0/4', peers: [hotB] },
      '0/4 8000/4',
    ],
    [
      'buckets are joined only in the range where the peer has them (C7 demand)',
      { local: '0/2', peers: [peer('b', '0/2 8000/8')] },
      '0/2 8000/8',
    ],
    [
      'if one cluster has 4 buckets and another one 3, all boundaries of both are kept (C7 demand, C1 union)',
      { local: '0/4', peers: [peer('b', '0/3')] },
      '0/(4000 5555 8000 aaaa c000)',
    ],
    [
      'a bucket boundary that the peer no longer needs is not added (C7 demand)',
      { local: '0/2', peers: [peer('b', '0/4', { cold: '0-ffff:4000' })] },
      '0/(8000 c000)',
    ],

    [
      'a boundary that no cluster needs is removed (C9 merge rule)',
      { local: '0/1 8000/1', cold: '8000', peers: [coldB] },
      '0/1',
    ],
    [
      'a boundary is removed if this cluster no longer needs it and the peer does not have it (C9 merge rule)',
      { local: '0/1 8000/1', cold: '8000', peers: [peer('b', '0/1')] },
      '0/1',
    ],
    [
      'a boundary is kept if only this cluster no longer needs it (C9 merge rule)',
      { local: '0/1 8000/1', cold: '8000', peers: [hotB] },
      '0/1 8000/1',
    ],
    [
      'a boundary is kept if only the peer no longer needs it (C9 merge rule)',
      { local: '0/1 8000/1', peers: [coldB] },
      '0/1 8000/1',
    ],
    [
      'a boundary is kept if one of two peers still needs it (C9 merge rule)',
      { local: '0/1 8000/1', cold: '8000', peers: [coldB, peer('c', '0/1 8000/1')] },
      '0/1 8000/1',
    ],
    [
      'a boundary stays while the state of one peer is missing (C9 merge rule)',
      { local: '0/1 8000/1', cold: '8000', peers: [coldB], unheard: ['c'] },
      '0/1 8000/1',
    ],
    [
      'without peers, a boundary that this cluster no longer needs is removed (C9 merge rule)',
      { local: '0/1 8000/1', cold: '8000' },
      '0/1',
    ],
    [
      'a bucket boundary stays while the state of one peer is missing (C9 merge rule)',
      { local: '0/2', cold: '0-ffff:8000', unheard: ['c'] },
      '0/2',
    ],

    [
      'siblings are computed from the boundaries of all clusters (C10 siblings)',
      { local: '0/1 4000/1 8000/1', cold: '4000', peers: [peer('b', '0/1 2000/1 8000/1')] },
      '0/1 2000/1 4000/1 8000/1',
    ],
    [
      'a boundary whose neighbours were split again does not lie between siblings (C10 siblings)',
      { local: '0/1 4000/1 8000/1', cold: '8000' },
      '0/1 4000/1 8000/1',
    ],
    [
      'an initial boundary of the topic never lies between siblings (C10 siblings)',
      { local: '0/1 5555/1 aaaa/1', cold: '5555 aaaa', base: '5555 aaaa' },
      '0/1 5555/1 aaaa/1',
    ],
    [
      'an initial boundary of the topic that only a peer knows never lies between siblings (C10 siblings)',
      { local: '0/1 5555/1', cold: '5555', peers: [peer('b', '0/1', { base: [0x5555] })] },
      '0/1 5555/1',
    ],
    [
      'if the initial boundaries of the topic are not known, the split tree starts at the boundary with the most trailing zero bits (C10 siblings)',
      { local: '0/1 5555/1 aaaa/1', cold: '5555' },
      '0/1 aaaa/1',
    ],

    [
      'a bucket boundary that no cluster needs is removed (C12 manual operations)',
      { local: '0/4', cold: '0-ffff:4000,c000', peers: [peer('b', '0/4', { cold: '0-ffff:4000' })] },
      '0/(8000 c000)',
    ],
    [
      'a bucket boundary is kept if a peer needs it in a part of the segment (C12 manual operations)',
      { local: '0/4 8000/4', cold: '0-7fff:4000', peers: [peer('b', '0/4 4000/4', { cold: '0-3fff:4000' })] },
      '0/(8000 c000) 4000/4 8000/4',
    ],
    [
      'a bucket boundary is kept if this cluster needs it in a part of the segment (C12 manual operations)',
      { local: '0/4', cold: '0-7fff:4000' },
      '0/4',
    ],
    [
      'bucket boundaries that no cluster needs are removed before segments merge (C12 manual operations)',
      { local: '0/4 8000/4', cold: '8000 0-7fff:4000 8000-ffff:4000' },
      '0/(8000 c000)',
    ],
    [
      'a merged segment has a bucket boundary that only one of the old segments keeps (C12 manual operations)',
      { local: '0/4 8000/4', cold: '8000 0-7fff:4000' },
      '0/4',
    ],

    [
      'a merged segment has the bucket boundaries of both old segments (C13 one evaluation)',
      { local: '0/4 8000/3', cold: '8000' },
      '0/(4000 5555 8000 aaaa c000)',
    ],
    [
      'all boundaries that no cluster needs are removed in one step (C13 one evaluation)',
      { local: '0/1 4000/1 8000/1 c000/1', cold: '4000 c000' },
      '0/1 8000/1',
    ],
    [
      'a merge that follows a peer also takes over the buckets of the peer (C5b one decision)',
      { local: '0/2 8000/2', cold: '8000', peers: [peer('b', '0/4')] },
      '0/4',
    ],
    [
      'one boundary is added and another one removed in the same step (C5b one decision)',
      { local: '0/1 8000/1 c000/1', cold: 'c000', peers: [peer('b', '0/1 4000/1 8000/1')] },
      '0/1 4000/1 8000/1',
    ],

    [
      'the boundaries of all peers are added if they do not exceed the limit (C20 caps)',
      { local: '0/1', peers: [hotB, peer('c', '0/1 4000/1 8000/1')], foldLimit: 3 },
      '0/1 4000/1 8000/1',
    ],
    [
      'if the boundaries of all peers exceed the limit, peers are added in the order of their names as long as they fit (C20 caps)',
      { local: '0/1', peers: [peer('c', '0/1 8000/1'), peer('b', '0/1 4000/1 8000/1')], foldLimit: 2 },
      '0/1 8000/1',
    ],
    [
      'if a peer exceeds the limit, the boundaries that it needs are still not removed (C20 caps, C9 merge rule)',
      { local: '0/1 8000/1', cold: '8000', peers: [peer('b', '0/1 4000/1 8000/1')], foldLimit: 2 },
      '0/1 8000/1',
    ],
    [
      'a layout that already exceeds the limit stays as it is (C20 caps)',
      { local: '0/1 4000/1 8000/1', peers: [hotB], foldLimit: 2 },
      '0/1 4000/1 8000/1',
    ],
    [
      'the number of buckets has its own limit (C20 caps)',
      { local: '0/2', peers: [peer('b', '0/8')], bucketLimit: 4 },
      '0/2',
    ],
    [
      'a merged segment may exceed the limit of buckets, and the boundaries of all peers are still added (C20 caps)',
      { local: '0/4 8000/3', cold: '8000', peers: [peer('b', '0/1')], bucketLimit: 4 },
      '0/(4000 5555 8000 aaaa c000)',
    ],

    [
      'buckets are rounded up to equal widths if a peer can make no others (C22 operation plans)',
      { local: '0/4', peers: [peer('b', '0/3', { equalWidth: true })] },
      '0/12',
    ],
    [
      'buckets are rounded up to equal widths if this cluster can make no others (C22 operation plans)',
      { local: '0/4', peers: [peer('b', '0/3')], equalWidth: true },
      '0/12',
    ],
    [
      'bucket boundaries stay as they are if buckets of equal width cannot include them (C22 operation plans)',
      { local: '0/(1234)', equalWidth: true, bucketLimit: 128 },
      '0/(1234)',
    ],
    [
      '12 buckets stay if one cluster keeps 4 of them and another one keeps 3 (C22 operation plans)',
      {
        local: '0/12',
        cold: '0-ffff:1555,2aaa,5555,6aaa,9555,aaaa,d555,eaaa',
        peers: [peer('b', '0/12', { cold: '0-ffff:1555,2aaa,4000,6aaa,8000,9555,c000,d555,eaaa', equalWidth: true })],
      },
      '0/12',
    ],
  ])('the next layout is computed from the layouts of all clusters: %s', (_, from, expected) => {
    expect(next(from)).toBe(expected);
  });

  it('if no boundary has to be added or removed, the next layout is the same object as the local one (C6 no empty change)', () => {
    const from = input({ local: '0/1 8000/1', cold: '8000', peers: [hotB] });
    expect(nextShape(from).shape).toBe(from.local);
  });

  it('nextShape returns the names of peers whose boundaries would exceed the segment or bucket limit (C20 caps)', () => {
    const peers = [peer('d', '0/1 c000/1'), peer('b', '0/1 8000/1'), peer('c', '0/1 4000/1')];
    expect(nextShape(input({ local: '0/1', peers, foldLimit: 2 })).leftOut).toEqual(['c', 'd']);
  });

  it.each<[string, Case, string]>([
    [
      'a peer is accepted with as many segments as the limit',
      { local: '0/1', peers: [hotB], foldLimit: 2 },
      '0/1 8000/1',
    ],
    [
      'a peer with one segment more than the limit is not accepted',
      { local: '0/1', peers: [hotB], foldLimit: 1 },
      '0/1',
    ],
    [
      'a peer that adds no segment is accepted, even if the layout already exceeds the limit',
      { local: '0/1 4000/1 8000/1', peers: [hotB], foldLimit: 2 },
      '0/1 4000/1 8000/1',
    ],
    [
      'a peer that adds a segment is not accepted if the layout already exceeds the limit',
      { local: '0/1 4000/1 8000/1', peers: [peer('b', '0/1 c000/1')], foldLimit: 2 },
      '0/1 4000/1 8000/1',
    ],
    [
      'a peer is accepted with as many buckets as the limit',
      { local: '0/1', peers: [peer('b', '0/4')], bucketLimit: 4 },
      '0/4',
    ],
    [
      'a peer with one bucket more than the limit is not accepted',
      { local: '0/1', peers: [peer('b', '0/4')], bucketLimit: 3 },
      '0/1',
    ],
    [
      'a peer with too many buckets in one of two segments is not accepted',
      { local: '0/1 8000/1', peers: [peer('b', '0/1 8000/4')], bucketLimit: 3 },
      '0/1 8000/1',
    ],
    [
      'a peer is accepted if it adds no buckets to the segment that already exceeds the limit',
      { local: '0/4 8000/1', peers: [peer('b', '0/4 8000/2')], bucketLimit: 3 },
      '0/4 8000/2',
    ],
    [
      'a peer with too many buckets is not accepted, even if another segment already has as many',
      { local: '0/4 8000/1', peers: [peer('b', '0/1 8000/4')], bucketLimit: 3 },
      '0/4 8000/1',
    ],
    [
      'a peer is not accepted if only the joined buckets of both clusters exceed the limit',
      { local: '0/3', peers: [peer('b', '0/2')], bucketLimit: 3 },
      '0/3',
    ],
  ])('the boundaries of a peer are added only within the limits: %s (C20 caps)', (_, from, expected) => {
    expect(next(from)).toBe(expected);
    const isTaken = (from.peers ?? []).every((state) => hasAllOf(shape(expected), state.shape));
    expect(nextShape(input(from)).leftOut).toEqual(isTaken ? [] : ['b']);
  });

  it('nextShape collects the segment boundaries with which each cluster created the topic (C10 siblings)', () => {
    const peers = [peer('b', '0/1', { base: [0x5555, 0xaaaa] })];
    expect(nextShape(input({ local: '0/1', base: '3000', peers })).base).toEqual([0x3000, 0x5555, 0xaaaa]);
  });
});

function removedBuckets(before: Shape, after: Shape): BucketMarks[] {
  return before.cells.flatMap((own) =>
    after.cells
      .filter((next) => overlaps(own.range, next.range))
      .map((next) => ({
        range: {
          start: Math.max(own.range.start, next.range.start),
          end: Math.min(own.range.end, next.range.end),
        },
        boundaries: own.entryBucketSplits.filter((boundary) => !next.entryBucketSplits.includes(boundary)),
      })),
  );
}

/** Generates random input for `nextShape`: a local shape with cold marks, and up to four peers. */
const arbInput = fc
  .record({
    local: arbShape(),
    base: fc.constantFrom<number[]>([], [], [0x5555, 0xaaaa]),
    names: fc.uniqueArray(fc.constantFrom('b', 'c', 'd', 'e'), { maxLength: 4 }),
    unheard: fc.constantFrom<string[]>([], [], ['z']),
    foldLimit: fc.constantFrom(1, 3, 6, 1000),
    bucketLimit: fc.constantFrom(2, 6, 1024),
    equalWidth: fc.constantFrom(false, false, true),
  })
  .chain(({ names, ...rest }) =>
    fc.record({
      ...Object.fromEntries(Object.entries(rest).map(([name, value]) => [name, fc.constant(value)])),
      localMarks: arbColdMarks(rest.local, rest.base),
      peers: fc.tuple(...names.map((cluster) => arbPeerState({ cluster }))),
    }),
  ) as unknown as fc.Arbitrary<NextShapeInput & { readonly base: readonly number[] }>;

it('nextShape excludes two oversized peer layouts without computing their union, which would need gigabytes of memory (C21 faulty peers)', () => {
  // One peer has 32,767 bucket boundaries, the other 32,768 segments. Their union would have about 2^30 bucket boundaries.
  const all = Array.from({ length: 0x7fff }, (_, i) => 2 * i + 2);
  const wide = { ...hotB, shape: { cells: [{ range: { start: 0, end: 0xffff }, entryBucketSplits: all }] } };
  const cells = [0, ...all].map((start) => ({ range: { start, end: start + 1 }, entryBucketSplits: [start + 1] }));
  const narrow = { ...hotB, cluster: 'c', shape: { cells } };
  const peers = [wide, narrow, peer('d', '0/1 4000/1')];
  const { leftOut, shape: reached } = nextShape(input({ local: '0/1', peers }));
  expect([leftOut, shapeText(reached)]).toEqual([['b', 'c'], '0/1 4000/1']);
});

describe('the next layout, for random clusters and peers', () => {
  const check = async (law: (from: NextShapeInput & { readonly base: readonly number[] }) => void) => {
    await fc.assert(fc.property(arbInput, law), { numRuns: cases(150) });
  };

  it('the order of the peers does not change the next layout', async () => {
    await check((from) => {
      expect(nextShape({ ...from, peers: [...from.peers].reverse() })).toEqual(nextShape(from));
    });
  });

  const again = (from: NextShapeInput, { shape: local, base }: NextShape): NextShapeInput => {
    return { ...from, local, localMarks: standingMarks(from.localMarks, local, base), base };
  };

  it("nextShape is idempotent as long as the peers' layouts and cold marks do not change", async () => {
    await check((from) => {
      const first = nextShape({ ...from, foldLimit: 1000, bucketLimit: 2048, equalWidth: false });
      const unlimited = { ...from, foldLimit: 1000, bucketLimit: 2048, equalWidth: false };
      expect(nextShape(again(unlimited, first)).shape).toBe(first.shape);
    });
  });

  it('with n unchanging peers, applying nextShape repeatedly reaches a fixed point within n + 1 calls, even under segment and bucket limits (C20 caps)', async () => {
    await check((from) => {
      let at: NextShapeInput = from;
      for (let times = 0; times <= from.peers.length; times++) at = again(at, nextShape(at));
      expect(nextShape(at).shape).toBe(at.local);
    });
  });

  it('a boundary is kept if this cluster or a peer still needs it (C9 merge rule, C21 faulty peers)', async () => {
    await check((from) => {
      const { removed, shape: next } = nextShape(from);
      for (const boundary of removed) {
        expect(from.localMarks.segments).toContain(boundary);
        for (const { shape: theirs, coldMarks } of from.peers) {
          expect(boundariesOf(theirs).includes(boundary) && !coldMarks?.segments.includes(boundary)).toBe(false);
        }
      }
      for (const { range, boundaries } of removedBuckets(from.local, next)) {
        for (const hash of [range.start, range.end]) {
          for (const boundary of boundaries) {
            expect(isColdAt(from.localMarks.buckets, hash, boundary)).toBe(true);
            expect(from.peers.some((state) => demandsAt(state, hash, boundary))).toBe(false);
          }
        }
      }
    });
  });

  it('no boundary is removed before every peer has sent its state (C9 merge rule)', async () => {
    await check((from) => {
      expect(hasAllOf(nextShape({ ...from, unheard: ['z'] }).shape, from.local)).toBe(true);
    });
  });

  it('if all boundaries are still needed and no limits apply, the next layout has all boundaries of all clusters (C1 union)', async () => {
    await check((from) => {
      const peers = from.peers.map(({ coldMarks: _, equalWidth: __, ...state }) => state);
      const { shape: joined } = nextShape({
        local: from.local,
        localMarks: NO_MARKS,
        peers,
        unheard: [],
        foldLimit: 1000,
      });
      const [first = from.local, ...others] = [...peers.map((state) => state.shape), from.local];
      expect(
        equalShapes(
          joined,
          others.reduce((a: Shape, b) => joinShapes(a, b), first),
        ),
      ).toBe(true);
    });
  });

  it('the next layout has every boundary that a peer needs, unless that peer exceeds the segment or bucket limit (C7 demand)', async () => {
    await check((from) => {
      const { shape: result, leftOut } = nextShape(from);
      for (const { cluster, shape: theirs, coldMarks } of from.peers) {
        if (leftOut.includes(cluster)) continue;
        const demanded = boundariesOf(theirs).filter((boundary) => !coldMarks?.segments.includes(boundary));
        expect(boundariesOf(result)).toEqual(expect.arrayContaining(demanded));
      }
    });
  });

  it('a cluster never exceeds its segment limit when it adopts the boundaries of its peers (C20 caps)', async () => {
    await check((from) => {
      const alone = nextShape({ ...from, foldLimit: 1, peers: from.peers }).shape.cells.length;
      expect(nextShape(from).shape.cells.length).toBeLessThanOrEqual(Math.max(from.foldLimit, alone));
    });
  });
});

function isColdAt(buckets: NextShapeInput['localMarks']['buckets'], hash: number, boundary: number): boolean {
  return buckets.some(
    ({ range, boundaries }) => range.start <= hash && hash <= range.end && boundaries.includes(boundary),
  );
}

function demandsAt(
  { shape: theirs, coldMarks }: NextShapeInput['peers'][number],
  hash: number,
  boundary: number,
): boolean {
  const cell = theirs.cells.find(({ range }) => range.start <= hash && hash <= range.end);
  return cell?.entryBucketSplits.includes(boundary) === true && !isColdAt(coldMarks?.buckets ?? [], hash, boundary);
}

describe('the lowest caps of all clusters (C20 caps)', () => {
  const own = { maxSegments: 8, maxEntryBucketsPerSegment: 16 };

  it('the effective segment and bucket limits are the lowest limits of any cluster', () => {
    const peers = [
      { cluster: 'b', caps: { maxSegments: 4, maxEntryBucketsPerSegment: 64 } },
      { cluster: 'c', caps: { maxSegments: 64, maxEntryBucketsPerSegment: 2 } },
    ];
    expect(effectiveCaps(own, peers).caps).toEqual({ maxSegments: 4, maxEntryBucketsPerSegment: 2 });
  });

  it('without peers, the effective segment and bucket limits are those of the local cluster', () => {
    expect(effectiveCaps(own, [])).toEqual({ caps: own, mismatches: [] });
  });

  it("effectiveCaps reports a mismatch if a peer's maxSegments differs from the local value", () => {
    const caps = { maxSegments: 9, maxEntryBucketsPerSegment: 16 };
    expect(effectiveCaps(own, [{ cluster: 'b', caps }]).mismatches).toEqual([
      { cluster: 'b', cap: 'maxSegments', own: 8, theirs: 9 },
    ]);
  });
});
