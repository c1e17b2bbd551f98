/** Random valid states that a controller can send to its peers, with and without each optional field. */
import * as fc from 'fast-check';
import { boundariesOf } from '../../src/modules/join-lattice/internal.js';
import type { Caps, PeerState } from '../../src/modules/merge-rule/internal.js';
import { arbColdMarks, arbShape } from '../../src/testing/index.js';

/** The options of `arbPeerState`. */
export interface PeerStateArbitraryOptions {
  /** The name of the cluster. By default, each state gets a random name from a short list. */
  readonly cluster?: string;
  /** The maximum number of segments in a generated state; default 6. */
  readonly maxCells?: number;
}

/** Generates the state that a controller sends to peers. Terms, epochs and revisions are mostly small, so ties are common. */
export function arbPeerState(options: PeerStateArbitraryOptions = {}): fc.Arbitrary<PeerState> {
  const { cluster, maxCells = 6 } = options;
  const grounds = fc
    .record({ shape: arbShape({ maxCells }), baseShape: fc.option(arbShape({ maxCells: 4 }), { nil: undefined }) })
    .map(({ shape, baseShape }) => ({ shape, ...(baseShape && { base: boundariesOf(baseShape) }) }));
  return grounds.chain(({ shape, base }) =>
    fc
      .record(
        {
          cluster: cluster === undefined ? fc.constantFrom('a', 'b', 'c', 'eu-west', 'größe') : fc.constant(cluster),
          term: arbCount(),
          epoch: arbCount(),
          revision: arbCount(),
          coldMarks: arbColdMarks(shape, base),
          caps: arbCaps(),
          equalWidth: fc.boolean(),
          protocolVersion: fc.constant(1),
          sentAtMs: fc.integer({ min: 0, max: 2_000_000_000_000 }),
          receiverTerm: arbCount(),
        },
        { requiredKeys: ['cluster', 'epoch', 'revision', 'caps', 'protocolVersion', 'sentAtMs'] },
      )
      .map((members) => ({ ...members, shape, ...(base && { base }) })),
  );
}

/** Random limits on the segments and buckets that a cluster accepts. The lowest limit is one segment with one bucket. */
export function arbCaps(): fc.Arbitrary<Caps> {
  return fc.record({
    maxSegments: fc.oneof(
      { withCrossShrink: true },
      fc.integer({ min: 1, max: 64 }),
      fc.constant(Number.MAX_SAFE_INTEGER),
    ),
    maxEntryBucketsPerSegment: fc.oneof(
      { withCrossShrink: true },
      fc.integer({ min: 1, max: 64 }),
      fc.constant(65_536),
    ),
  });
}

function arbCount(): fc.Arbitrary<number> {
  return fc.oneof(
    { withCrossShrink: true },
    { weight: 6, arbitrary: fc.nat({ max: 9 }) },
    { weight: 1, arbitrary: fc.constantFrom(Number.MAX_SAFE_INTEGER - 1, Number.MAX_SAFE_INTEGER) },
  );
}
