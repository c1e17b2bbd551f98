/** What belongs to the name of a peer. It outlasts the sender, which each new `send` replaces. */
import type { PeerStatus } from '../peer-status.js';

export type PeerCounts = Pick<PeerStatus, 'verbatim' | 'rebatched' | 'rateLimitedMs' | 'throttledMs'>;

export interface PeerHistory {
  readonly counts: PeerCounts;
  /** The peer has had each write from before this time. */
  readonly seenAtMs: number;
}

export const NO_HISTORY: PeerHistory = {
  counts: {
    verbatim: { copies: 0, bytes: 0 },
    rebatched: { copies: 0, bytes: 0 },
    rateLimitedMs: 0,
    throttledMs: 0,
  },
  seenAtMs: Number.POSITIVE_INFINITY,
};
