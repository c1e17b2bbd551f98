/**
 * Creates random values for layout controllers: messages to other clusters, operations of operators, and settings of a policy.
 */

import * as fc from 'fast-check';
import { shapeOf } from '../../src/modules/join-lattice/index.js';
import type { Layout, Segment } from '../../src/modules/layout/index.js';
import { siblingBoundaries } from '../../src/modules/merge-rule/index.js';
import { EXCHANGE_ERRORS, type ExchangeResult, type ManualOperation } from '../../src/replication/convergence/index.js';
import { arbBucketSplits } from '../../src/testing/layouts.js';
import { arbPeerState } from './peer-states.js';

const TOPICS = ['t', 'persistent://tenant/ns/orders', 'größe'];

/** Creates the answer of another cluster for one topic. It contains the state of that cluster, an error, or both. */
export function arbExchangeResult(): fc.Arbitrary<ExchangeResult> {
  const topic = fc.constantFrom(...TOPICS);
  const error = fc.record({ code: fc.constantFrom(...EXCHANGE_ERRORS), message: fc.constantFrom('', 'so it is') });
  return fc.oneof(
    { withCrossShrink: true },
    { weight: 3, arbitrary: fc.record({ topic, state: arbPeerState() }) },
    { weight: 1, arbitrary: fc.record({ topic, error }) },
    { weight: 1, arbitrary: fc.record({ topic, error, state: arbPeerState() }) },
  );
}

/** Creates an operation that an operator could request for this layout. */
export function arbManualOperation(layout: Layout): fc.Arbitrary<ManualOperation> {
  const siblings = siblingBoundaries(shapeOf(layout), layout.base);
  const segment = fc.constantFrom(...layout.active);
  const operations: fc.Arbitrary<ManualOperation>[] = [
    segment.map(({ range }) => ({ type: 'withdraw', range })),
    fc.tuple(segment, arbBucketSplits()).map(([{ segmentId, entryBucketSplits }, splits]) => {
      return { type: 'rebucket', segmentId, splits: otherThan(entryBucketSplits, splits) };
    }),
  ];
  const wide = layout.active.filter(({ range }) => range.start < range.end);
  if (wide.length > 0) {
    operations.push(
      fc.constantFrom(...wide).map(({ segmentId }) => ({ type: 'split', segmentId })),
      arbCut(wide).map(([{ segmentId }, at]) => ({ type: 'split', segmentId, at: [at] })),
    );
  }
  if (siblings.length > 0) {
    operations.push(
      fc.constantFrom(...siblings).map((boundary) => ({ type: 'merge', boundary })),
      fc.constantFrom(...siblings).map((boundary) => ({ type: 'withdraw', boundary })),
    );
  }
  return fc.oneof(...operations);
}

/** Selects one of the given segments at random, and a hash at which it can be split. */
function arbCut(wide: readonly Segment[]): fc.Arbitrary<readonly [Segment, number]> {
  return fc.constantFrom(...wide).chain((segment) => {
    const { start, end } = segment.range;
    return fc.integer({ min: start + 1, max: end }).map((at) => [segment, at] as const);
  });
}

function otherThan(own: readonly number[], splits: readonly number[]): readonly number[] {
  if (own.length !== splits.length || own.some((boundary, i) => boundary !== splits[i])) return splits;
  return own.length === 0 ? [0x8000] : [];
}
