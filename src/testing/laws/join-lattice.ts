import fc from 'fast-check';
import { boundariesOf, formatShape, parseShape, type Shape } from '../../modules/join-lattice/internal.js';
import { contains } from '../../modules/ring/index.js';
import { arbShape } from '../layouts.js';
import { check, checkEqual, type RegisterTest } from '../suite/index.js';
import { lawsOf, sortedSet } from './law.js';

/** An implementation of `isthmus/join-lattice`. It may answer with a promise, for example from another process. */
export interface JoinLattice {
  joinShapes(a: Shape, b: Shape): Shape | Promise<Shape>;
}

/**
 * Registers the laws of the join as property tests: it is commutative, associative and idempotent, and the least upper bound.
 *
 * @example
 * ```ts
 * testJoinLattice({ joinShapes: myJoin }, it);
 * ```
 */
export function testJoinLattice(lattice: JoinLattice, test: RegisterTest): void {
  const law = lawsOf('join lattice', test);
  const join = async (a: Shape, b: Shape) => parseShape(await lattice.joinShapes(a, b), 'the join: ');
  const pairs = fc.record({ a: arbShape(), b: arbShape() });

  law('the order of the arguments does not change the join', pairs, async ({ a, b }) => {
    checkEqual(formatShape(await join(b, a)), formatShape(await join(a, b)), 'the join is not commutative');
  });

  law('the grouping of three shapes does not change their join', fc.tuple(pairs, arbShape()), async ([{ a, b }, c]) => {
    const [left, right] = [await join(await join(a, b), c), await join(a, await join(b, c))];
    checkEqual(formatShape(right), formatShape(left), 'the join is not associative');
  });

  law('a shape joined with itself is unchanged', arbShape(), async (a) => {
    checkEqual(formatShape(await join(a, structuredClone(a))), formatShape(a), 'the join is not idempotent');
  });

  law('the join has the segment boundaries of both shapes, and no others', pairs, async ({ a, b }) => {
    const expected = sortedSet([...boundariesOf(a), ...boundariesOf(b)]);
    checkEqual(boundariesOf(await join(a, b)), expected, 'the segment boundaries are not the union');
  });

  law('each segment of the join has the bucket boundaries of both shapes there, and no others', pairs, async (both) => {
    for (const { range, entryBucketSplits } of (await join(both.a, both.b)).cells) {
      const here = [...both.a.cells, ...both.b.cells].filter((cell) => contains(cell.range, range.start));
      const expected = sortedSet(here.flatMap((cell) => cell.entryBucketSplits));
      checkEqual(entryBucketSplits, expected, `the bucket boundaries at hash ${range.start} are not the union`);
    }
  });

  law('the join leaves its arguments unchanged', pairs, async (both) => {
    const { a, b } = structuredClone(both);
    await join(a, b);
    check(JSON.stringify([a, b]) === JSON.stringify([both.a, both.b]), 'the join has changed an argument');
  });
}
