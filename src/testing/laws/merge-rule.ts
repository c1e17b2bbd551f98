import fc from 'fast-check';
import { boundariesOf, formatShape, parseShape, type Shape } from '../../modules/join-lattice/internal.js';
import {
  type ColdMarks,
  type NextShape,
  type NextShapeInput,
  NO_MARKS,
  siblingBoundaries,
} from '../../modules/merge-rule/index.js';
import { cutRange, equalRanges, FULL_RANGE, type HashRange, overlaps } from '../../modules/ring/index.js';
import { check, checkEqual, type RegisterTest } from '../suite/index.js';
import { lawsOf, sortedSet } from './law.js';

/** An implementation of `isthmus/merge-rule`. It may answer with a promise, for example from another process. */
export interface MergeRule {
  nextShape(input: NextShapeInput): NextShape | Promise<NextShape>;
}

/** The boundaries of a cluster, and those of them that it no longer needs. */
interface Marked {
  readonly shape: Shape;
  readonly coldMarks?: ColdMarks;
}

/**
 * Registers the laws of the merge rule as property tests: a boundary stays while any cluster needs it or has not reported, and two
 * siblings merge once no cluster needs their boundary. The clusters can make buckets of any width.
 *
 * @example
 * ```ts
 * testMergeRule({ nextShape: myNextShape }, it);
 * ```
 */
export function testMergeRule(rule: MergeRule, test: RegisterTest): void {
  const law = lawsOf('merge rule', test);
  const next = async (input: NextShapeInput) => {
    const result = await rule.nextShape(input);
    const shape = parseShape(result.shape, 'the next shape: ');
    return { ...result, shape, boundaries: boundariesOf(shape) };
  };
  const inputs = arbMergeInput();

  law('the next shape has each segment boundary that a cluster needs', inputs, async (input) => {
    const { boundaries } = await next(input);
    checkEqual(without(clustersOf(input).flatMap(needed), boundaries), [], 'needed boundaries are missing');
  });

  law('a segment boundary is added only if a peer needs it', inputs, async (input) => {
    checkEqual(without((await next(input)).boundaries, joined(input)), [], 'boundaries are added without need');
  });

  law(
    'two segments merge if and only if they are siblings and no cluster needs their boundary',
    inputs,
    async (input) => {
      const cells = cutRange(FULL_RANGE, joined(input)).map((range) => ({ range, entryBucketSplits: [] }));
      const base = sortedSet([input, ...input.peers].flatMap((cluster) => cluster.base ?? []));
      const expected = without(siblingBoundaries({ cells }, base), clustersOf(input).flatMap(needed));
      const { boundaries, removed } = await next(input);
      checkEqual(without(boundariesOf(input.local), boundaries), expected, 'the wrong boundaries are removed');
      checkEqual(removed, expected, '`removed` is wrong');
    },
  );

  law('each segment has exactly the bucket boundaries that a cluster needs in its range', inputs, async (input) => {
    for (const { range, entryBucketSplits } of (await next(input)).shape.cells) {
      const expected = sortedSet(clustersOf(input).flatMap((cluster) => neededBuckets(cluster, range)));
      checkEqual(entryBucketSplits, expected, `the bucket boundaries at hash ${range.start} are wrong`);
    }
  });

  law('no boundary is removed while a cluster has not reported', inputs, async (input) => {
    const { shape } = await next({ ...input, unheard: ['south'] });
    const unmarked = await next({ ...input, localMarks: NO_MARKS });
    checkEqual(formatShape(shape), formatShape(unmarked.shape), 'cold marks count although a cluster is unheard');
  });

  const limited = fc
    .tuple(inputs, fc.integer({ min: 1, max: 6 }))
    .map(([input, foldLimit]) => ({ ...input, foldLimit }));
  law('a peer that would exceed the segment limit is left out, and still prevents merges', limited, async (input) => {
    const { shape, boundaries, leftOut } = await next(input);
    const limit = Math.max(input.foldLimit, input.local.cells.length);
    check(shape.cells.length <= limit, `the next shape has ${shape.cells.length} segments; the limit is ${limit}`);
    for (const peer of input.peers) {
      const missing = without(needed(peer), boundaries);
      check(missing.length === 0 || leftOut.includes(peer.cluster), `\`leftOut\` does not name ${peer.cluster}`);
      const removed = missing.filter((boundary) => boundariesOf(input.local).includes(boundary));
      checkEqual(removed, [], `boundaries that ${peer.cluster} needs are removed`);
    }
  });

  const fewBuckets = fc
    .tuple(inputs, fc.integer({ min: 1, max: 3 }))
    .map(([input, bucketLimit]) => ({ ...input, bucketLimit }));
  law('a peer that would exceed the bucket limit is left out', fewBuckets, async (input) => {
    // Without cold marks, no segments merge. A merged segment has the buckets of both, whatever the limit.
    const { shape, leftOut } = await next({ ...input, localMarks: NO_MARKS });
    for (const { range, entryBucketSplits } of shape.cells) {
      const own = neededBuckets({ shape: input.local }, range);
      const [count, limit] = [entryBucketSplits.length + 1, Math.max(input.bucketLimit, own.length + 1)];
      check(count <= limit, `the segment at hash ${range.start} has ${count} buckets; the limit is ${limit}`);
      for (const peer of input.peers.filter(({ cluster }) => !leftOut.includes(cluster))) {
        checkEqual(
          without(neededBuckets(peer, range), entryBucketSplits),
          [],
          `\`leftOut\` does not name ${peer.cluster}`,
        );
      }
    }
  });

  law('the order of the peers does not change the next shape', inputs, async (given) => {
    // The order could matter where the limit has room for the boundaries of only some peers.
    for (let foldLimit = given.local.cells.length; foldLimit <= joined(given).length + 1; foldLimit++) {
      const input = { ...given, foldLimit };
      const reversed = await next({ ...input, peers: input.peers.toReversed() });
      const rule = `the order of the peers matters at the limit ${foldLimit}`;
      checkEqual(formatShape(reversed.shape), formatShape((await next(input)).shape), rule);
    }
  });
}

/** Clusters with boundaries from a short list, most of them cold, so that merges and refused merges are both common. */
export function arbMergeInput(): fc.Arbitrary<NextShapeInput> {
  const marks = (boundaries: readonly number[]) => {
    const state = fc.constantFrom('absent', 'cold', 'cold', 'needed');
    return fc.tuple(...boundaries.map(() => state)).map((states) => ({
      all: boundaries.filter((_, i) => states[i] !== 'absent'),
      cold: boundaries.filter((_, i) => states[i] === 'cold'),
    }));
  };
  const buckets = fc.array(marks([0x4000, 0x8000]), { minLength: 1, maxLength: 3 });
  const segments = marks([0x2000, 0x4000, 0x5555, 0x8000, 0xc000]);
  const base = fc.constantFrom<readonly number[]>([], [], [], [0x5555], [0xc000]);
  const cluster = fc.record({ segments, buckets, base }).map((drawn) => {
    const cells = cutRange(FULL_RANGE, drawn.segments.all).map((range, i) => ({ range, ...drawn.buckets[i] }));
    const shape = { cells: cells.map(({ range, all = [] }) => ({ range, entryBucketSplits: all })) };
    const cold = cells.flatMap(({ range, cold = [] }) => (cold.length === 0 ? [] : [{ range, boundaries: cold }]));
    return { shape, coldMarks: { segments: drawn.segments.cold, buckets: cold }, base: drawn.base };
  });
  const peer = fc.tuple(cluster, fc.nat({ max: 5 })).map(([{ coldMarks, ...state }, draw]) => {
    // A peer whose policy has not run yet reports no marks, and needs all its boundaries.
    return draw === 5 ? state : { ...state, coldMarks };
  });
  return fc.tuple(cluster, fc.array(peer, { minLength: 1, maxLength: 3 })).map(([local, peers]) => ({
    local: local.shape,
    localMarks: local.coldMarks,
    base: local.base,
    peers: peers.map((state, i) => ({ cluster: `peer-${i}`, ...state })),
    unheard: [],
    foldLimit: 64,
  }));
}

function clustersOf({ local, localMarks, peers }: NextShapeInput): readonly Marked[] {
  return [{ shape: local, coldMarks: localMarks }, ...peers];
}

function needed({ shape, coldMarks }: Marked): number[] {
  return without(boundariesOf(shape), coldMarks?.segments ?? []);
}

function neededBuckets({ shape, coldMarks }: Marked, range: HashRange): number[] {
  return shape.cells
    .filter((cell) => overlaps(cell.range, range))
    .flatMap((cell) => {
      const marks = coldMarks?.buckets.find((one) => equalRanges(one.range, cell.range));
      return without(cell.entryBucketSplits, marks?.boundaries ?? []);
    });
}

/** The local segment boundaries, and those that a peer needs. */
function joined({ local, peers }: NextShapeInput): number[] {
  return sortedSet([...boundariesOf(local), ...peers.flatMap(needed)]);
}

function without(boundaries: readonly number[], others: readonly number[]): number[] {
  return boundaries.filter((boundary) => !others.includes(boundary));
}
