/** Puts the status together from counts, so that its cost does not grow with the topics. */
import type { Membership, PeersStatus } from '../peers/index.js';
import type { ClusterStatus, ConvergenceCounts, PeerStatus } from '../status.js';
import type { SenderStatus, TopicsStatus } from '../topics/index.js';
import { type PeerFacts, verdictOf } from './verdict.js';

export interface StatusSources {
  readonly cluster: string;
  readonly clock: { readonly isOver: boolean };
  readonly peers: { status(): PeersStatus };
  readonly topics: { readonly peers: ReadonlyMap<string, { status(): SenderStatus }>; status(): TopicsStatus };
  convergenceOf(peer: string): ConvergenceCounts;
}

export function clusterStatus({ cluster, clock, peers, topics, convergenceOf }: StatusSources): ClusterStatus {
  const { peers: members, ...record } = peers.status();
  const facts = members.map((member) => ({ member, sender: topics.peers.get(member.name)?.status() }));
  return {
    cluster,
    ...verdictOf({ isOver: clock.isOver, record, topics: topics.status(), peers: facts }),
    peers: facts.map((one) => peerStatus(one, convergenceOf(one.member.name))),
  };
}

function peerStatus({ member, sender }: PeerFacts, convergence: ConvergenceCounts): PeerStatus {
  const { name, skippedBatches, losses } = member;
  const { failing, waitingExample, ...shown } = sender ?? withoutSender(member);
  return { ...shown, peer: name, skippedBatches, losses, convergence };
}

function withoutSender({ name, isGiven }: Membership): SenderStatus {
  return {
    peer: name,
    state: isGiven ? 'starting' : 'absent',
    failure: undefined,
    lagMs: undefined,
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
