/** The status of a peer, and of a topic for that peer. */
import type { ControllerStatus } from '../convergence/index.js';
import type { PathCounts, ReplicatedSegment } from '../send-queue/index.js';
import type { SegmentBacklog, TopicId } from './store.js';

/** A batch that blocks its segment. Pass it to `skip` to give it up. */
export interface BlockedBatch {
  readonly peer: string;
  readonly topic: TopicId;
  readonly segmentId: number;
  readonly position: string;
  readonly reason: string;
}

/** The state of one topic for one peer. */
export interface TopicPeerStatus {
  readonly peer: string;
  /**
   * A topic is `starting` until it has been compared with the peer, and while it cannot be read and no write is known. It is `waiting`
   * until the peer has the same generation. It is `caughtUp` as of the last look at it.
   */
  readonly state: 'starting' | 'caughtUp' | 'copying' | 'waiting' | 'blocked' | 'paused';
  /** Why the topic waits, or what fails. */
  readonly reason: string | undefined;
  /**
   * How old a write that the peer lacks can be. It includes the time since the last look at the topic. It is undefined while that is
   * unknown: after a start, and while the topic cannot be read.
   */
  readonly lagMs: number | undefined;
  /** The sum for all segments as last counted, if the store has `backlog`. */
  readonly backlog: SegmentBacklog | undefined;
  readonly segments: readonly ReplicatedSegment[];
}

/** The state of one topic. */
export interface TopicStatus extends TopicId {
  readonly peers: readonly TopicPeerStatus[];
  /** How far the layouts have converged, while they differ or change. */
  readonly convergence: ControllerStatus | undefined;
}

/** A topic that one peer does not have whole, or is not known to have whole. */
export interface LaggingTopic extends Omit<TopicPeerStatus, 'segments'> {
  /** The generation is undefined until the topic has been read. */
  readonly topic: { readonly name: string; readonly generation: number | undefined };
}

/** The options of `laggingTopics`. */
export interface LaggingTopicsOptions {
  /** Default: all peers. */
  readonly peer?: string | undefined;
  /** The most elements of the result. Default 100. */
  readonly limit?: number | undefined;
}

/** How many topics are in each state. */
export type TopicCounts = Readonly<Record<TopicPeerStatus['state'], number>>;

/** The convergence of all topics with one peer. */
export interface ConvergenceCounts {
  readonly divergedTopics: number;
  readonly divergedRanges: number;
  /** For how long the layouts of a topic have differed, at most. */
  readonly lagMs: number;
  readonly exchanges: number;
  readonly failedExchanges: number;
}

/** The state of one peer. The counts begin with the start of the replication, apart from `skippedBatches` and `losses`, which are stored. */
export interface PeerStatus {
  readonly peer: string;
  /** A peer is `absent` if it has joined earlier, and has neither been given to this replication nor been removed. */
  readonly state: 'starting' | 'connected' | 'unreachable' | 'paused' | 'absent';
  /** The text of the report, while the peer is unreachable. */
  readonly failure: string | undefined;
  /**
   * The highest lag of a topic, or the age of the last list of topics if that is higher. It is undefined while it is unknown for a topic,
   * and while `listTopics` fails.
   */
  readonly lagMs: number | undefined;
  /**
   * The sum for all topics, if the store has `backlog`. It is undefined unless each topic has been counted, or seen without a backlog,
   * within the last minute. A topic that keeps up is not counted, so the writes of the last 5 s can be missing.
   */
  readonly backlog: SegmentBacklog | undefined;
  readonly topics: TopicCounts;
  /** The first 100 batches that block a segment. */
  readonly blocked: readonly BlockedBatch[];
  /** The sealed segments that this peer still needs. */
  readonly pinnedSegments: number;
  readonly verbatim: PathCounts;
  readonly rebatched: PathCounts;
  /** For how long the rate of the link has held requests back. */
  readonly rateLimitedMs: number;
  /** For how long the budget has held re-batching back. */
  readonly throttledMs: number;
  readonly skippedBatches: number;
  /** The reported ranges of lost batches. */
  readonly losses: number;
  readonly convergence: ConvergenceCounts;
}
