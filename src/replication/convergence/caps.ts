/**
 * Compares the segment and bucket limits (caps) of the clusters. Also computes the higher limits that apply when a cluster adopts
 * the boundaries of its peers.
 */

import type { Caps, PeerState } from '../../modules/merge-rule/internal.js';
import type { ControllerState } from './controller-state.js';

/** A segment or bucket limit that differs between a peer and this cluster. Reported even if it has blocked no layout change. */
export interface CapMismatch {
  readonly cluster: string;
  readonly cap: keyof Caps;
  readonly own: number;
  readonly theirs: number;
}

/** The limits of a Pulsar broker with its default settings. */
export const DEFAULT_CAPS: Caps = { maxSegments: 64, maxEntryBucketsPerSegment: 1_024 };

const CAPS = ['maxSegments', 'maxEntryBucketsPerSegment'] as const;

/** Returns the lowest segment and bucket limits across all clusters, and the peer limits that differ from the local ones. */
export function effectiveCaps(
  own: Caps,
  peers: readonly Pick<PeerState, 'cluster' | 'caps'>[],
): { readonly caps: Caps; readonly mismatches: readonly CapMismatch[] } {
  const least = (cap: keyof Caps) => Math.min(own[cap], ...peers.map(({ caps }) => caps[cap]));
  const mismatches = peers.flatMap(({ cluster, caps }) =>
    CAPS.filter((cap) => caps[cap] !== own[cap]).map((cap) => ({ cluster, cap, own: own[cap], theirs: caps[cap] })),
  );
  return {
    caps: { maxSegments: least('maxSegments'), maxEntryBucketsPerSegment: least('maxEntryBucketsPerSegment') },
    mismatches,
  };
}

/**
 * A cluster adopts the boundaries of its peers only up to these segment and bucket counts. By default, they are the local limits
 * times the number of clusters, so the combined layout fits even if each cluster splits differently up to its own limit.
 */
export function foldLimits({ options, peers }: Pick<ControllerState, 'options' | 'peers'>): {
  readonly foldLimit: number;
  readonly bucketLimit: number;
} {
  const { caps, foldLimit, bucketLimit } = options;
  const clusters = peers.size + 1;
  return {
    foldLimit: foldLimit ?? caps.maxSegments * clusters,
    bucketLimit: Math.min(bucketLimit, caps.maxEntryBucketsPerSegment * clusters),
  };
}
