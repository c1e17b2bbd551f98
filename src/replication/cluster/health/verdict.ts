/** Decides whether the replication is healthy. Each finding is a sentence with its cause and its remedy. */
import { show } from '../../../modules/errors.js';
import type { Membership, PeersStatus } from '../peers/index.js';
import type { ClusterStatus } from '../status.js';
import type { SenderStatus, TopicsStatus } from '../topics/index.js';

const FAR_BEHIND_MS = 60_000;
/** A loss cannot be undone, so it counts against the health only for this time. The stored count stays. */
const RECENT_LOSS_MS = 15 * 60_000;

export interface PeerFacts {
  readonly member: Membership;
  /** It is undefined while the peer is absent or joins. */
  readonly sender: SenderStatus | undefined;
}

export interface HealthFacts {
  readonly isOver: boolean;
  readonly record: Omit<PeersStatus, 'peers'>;
  readonly topics: TopicsStatus;
  readonly peers: readonly PeerFacts[];
}

interface Finding {
  readonly health: 'unhealthy' | 'unknown';
  readonly text: string;
}

/** The sentences about faults come before those about what is unknown. */
export function verdictOf(facts: HealthFacts): Pick<ClusterStatus, 'health' | 'problems'> {
  const all = [...findingsOf(facts)];
  const findings = [
    ...all.filter(({ health }) => health === 'unhealthy'),
    ...all.filter(({ health }) => health === 'unknown'),
  ];
  return { health: findings[0]?.health ?? 'healthy', problems: findings.map(({ text }) => text) };
}

function* findingsOf({ isOver, record, topics, peers }: HealthFacts): Iterable<Finding> {
  if (isOver) return yield fault('The replication has ended, so nothing is sent. Call replicateCluster again.');
  if (record.failure !== undefined) {
    yield fault(`The record of the cluster cannot be used until this is fixed: ${sentence(record.failure)}`);
  } else if (!record.isLoaded) yield unknown('The record of the cluster is not loaded yet.');
  if (topics.failure !== undefined) yield fault(`The store cannot be read: ${sentence(topics.failure)} Fix the store.`);
  else if (!topics.hasListed) yield unknown('The topics are not listed yet.');
  if (isRecent(topics.sinceRestoreMs)) {
    const cause = 'The store of this cluster was restored or has failed over, and has lost its last writes.';
    const remedy = 'Let your producers send their lost messages again. A peer that had them then has them twice.';
    yield fault(`${cause} The reports with the code sourceRestored name them. ${remedy}`);
  }
  if (!record.isLoaded) return;
  for (const { member, sender } of peers) {
    const peer = show(member.name);
    if (isRecent(member.sinceLossMs)) {
      const cause = `Batches were deleted before the peer ${peer} had them, or have reused positions.`;
      const remedy = 'Delete only up to deletableUpTo, and take each position from nextPosition.';
      yield fault(`${cause} The reports with the codes trimmed and reusedPositions name them. ${remedy}`);
    }
    yield* ofJoin(peer, { member, sender });
    if (sender !== undefined) yield* ofSender(peer, sender, member);
  }
}

function* ofJoin(peer: string, { member, sender }: PeerFacts): Iterable<Finding> {
  const [open] = member.openTopics;
  const failure = member.joinFailure ?? (open && `the start of the topic ${show(open)} is not stored yet`);
  if (!member.isGiven) {
    const effect = 'so it gets nothing, and no batch may be deleted';
    yield fault(`The peer ${peer} is stored and was not given, ${effect}. Call addPeer or removePeer.`);
  } else if (failure !== undefined) {
    const remedy = 'Fix that topic, or leave it out of listTopics.';
    yield fault(`The peer ${peer} cannot finish its join: ${sentence(failure)} ${remedy}`);
  } else if (sender === undefined) yield unknown(`The peer ${peer} has not finished its join yet.`);
}

function* ofSender(peer: string, sender: SenderStatus, { openTopics }: Membership): Iterable<Finding> {
  const { state, failure, topics, blocked, failing, waitingExample, lagMs } = sender;
  // A pause or an outage explains all other findings of the peer.
  if (state === 'paused') return yield fault(`The peer ${peer} is paused, so it gets nothing. Call resume.`);
  if (state === 'unreachable') {
    return yield fault(
      `The peer ${peer} is unreachable${detail(failure)} Check the peer, its store and your transport.`,
    );
  }
  if (topics.blocked > 0) {
    const [first] = blocked;
    const example = first && `${show(first.topic.name)} at ${first.position}: ${first.reason}`;
    const ofStore = topics.blocked > 1 ? 'First check that the store of the peer can write at all. ' : '';
    const remedy = `${ofStore}Remove the cause, or pass the batch to skip, which gives up its messages.`;
    yield fault(`A batch blocks ${countOf(topics.blocked)} for the peer ${peer}${detail(example)} ${remedy}`);
  }
  if (topics.waiting > 0) {
    const remedy =
      'If a cluster has deleted the topic by mistake, lower its generation with saveGeneration of your store. If the generations differ otherwise, go to the cluster with the lower one. If it never had the deleted topic, call raiseGeneration. Otherwise save the messages that you still need, and call deleteTopic.';
    yield fault(`The peer ${peer} cannot take ${countOf(topics.waiting)}${detail(waitingExample)} ${remedy}`);
  }
  if (failing.count > 0) {
    const remedy = 'They are retried. The reports name the store that fails.';
    yield fault(`Calls fail for ${countOf(failing.count)} and the peer ${peer}${detail(failing.example)} ${remedy}`);
  }
  const paused = topics.paused - openTopics.length;
  if (paused > 0) {
    yield fault(`A pause keeps ${countOf(paused)} from the peer ${peer}. Call resume with the name of each topic.`);
  }
  if (lagMs !== undefined && lagMs > FAR_BEHIND_MS) {
    const remedy =
      topics.blocked + topics.waiting + failing.count > 0
        ? 'First solve the other problems of this peer.'
        : 'If the lag does not fall, check the link, its maxBytesPerSecond and the store of the peer.';
    yield fault(`The peer ${peer} is ${Math.floor(lagMs / 1000)} s behind. ${remedy}`);
  }
  if (state !== 'connected') yield unknown(`The peer ${peer} has not answered yet.`);
  else if (topics.starting > 0) {
    yield unknown(`The peer ${peer} has not been compared yet for ${countOf(topics.starting)}.`);
  } else if (lagMs === undefined) yield unknown(`The lag of the peer ${peer} is not known yet.`);
}

function isRecent(sinceLossMs: number | undefined): boolean {
  return sinceLossMs !== undefined && sinceLossMs < RECENT_LOSS_MS;
}

function fault(text: string): Finding {
  return { health: 'unhealthy', text };
}

function unknown(text: string): Finding {
  return { health: 'unknown', text };
}

function countOf(topics: number): string {
  return topics === 1 ? '1 topic' : `${topics} topics`;
}

/** Ends a sentence, with the cause if it is known. */
function detail(cause: string | undefined): string {
  return cause === undefined ? '.' : `: ${sentence(cause)}`;
}

function sentence(text: string): string {
  return text.endsWith('.') ? text : `${text}.`;
}
