/** Joins what the record of the cluster and the sender know about one peer. */
import type { ConvergenceCounts, PeerStatus } from '../peer-status.js';
import type { Membership } from '../peers/index.js';
import type { SenderStatus } from '../topics/index.js';
import type { PeerFacts } from './verdict.js';

export function peerStatus({ member, sender }: PeerFacts, convergence: ConvergenceCounts): PeerStatus {
  const { name, skippedBatches, losses } = member;
  const { failing, waitingExample, knownLagMs, leastSeenTopic, ...shown } = sender ?? withoutSender(member);
  return { ...shown, peer: name, skippedBatches, losses, convergence };
}

function withoutSender({ name, isGiven, lacksRule }: Membership): SenderStatus {
  return {
    peer: name,
    state: isGiven && !lacksRule ? 'starting' : 'absent',
    failure: undefined,
    lagMs: undefined,
    knownLagMs: 0,
    leastSeenTopic: undefined,
    backlog: undefined,
    topics: { starting: 0, caughtUp: 0, copying: 0, waiting: 0, blocked: 0, paused: 0 },
    blocked: [],
    pinnedSegments: 0,
    verbatim: { copies: 0, bytes: 0 },
    rebatched: { copies: 0, bytes: 0 },
    rateLimitedMs: 0,
    throttledMs: 0,
    failing: { count: 0, example: undefined },
    waitingExample: undefined,
  };
}
