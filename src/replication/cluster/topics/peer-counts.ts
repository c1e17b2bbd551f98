/** The counts belong to the name of a peer. They outlast the sender, which each new `send` replaces. */
import type { PeerStatus } from '../peer-status.js';

export type PeerCounts = Pick<PeerStatus, 'verbatim' | 'rebatched' | 'rateLimitedMs' | 'throttledMs'>;

export const NO_COUNTS: PeerCounts = {
  verbatim: { copies: 0, bytes: 0 },
  rebatched: { copies: 0, bytes: 0 },
  rateLimitedMs: 0,
  throttledMs: 0,
};
