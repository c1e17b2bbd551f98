/** The reports and the status of `replicateCluster`. Positions are text, so that a report or a status can be logged as JSON. */
import type { ControllerStatus } from '../convergence/index.js';
import type { PathCounts, ReplicatedSegment, ReplicationReport } from '../send-queue/index.js';
import type { SegmentBacklog, TopicId } from './store.js';

/** An `Error` that says what has happened, and where. The replication goes on after each report. */
export interface ClusterReport extends Omit<ReplicationReport, 'code'> {
  readonly code:
    | ReplicationReport['code']
    /** Requests to the peer fail. One report stands for all topics. */
    | 'unreachable'
    /** The peer lacks the topic, has deleted it, or has another generation. */
    | 'topicWaits'
    /** A requested merge can no longer happen, because one of its segments has been split. */
    | 'mergeDropped'
    /** The layout of the peer exceeds what this cluster accepts: its `caps` times the number of clusters. */
    | 'capsExceeded';
  readonly peer?: string | undefined;
  readonly topic?: string | undefined;
}

/** The type of `onError`. */
export type ClusterReportListener = (report: ClusterReport) => void;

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
  /** A topic is `starting` until it has been compared with the peer, and `waiting` until the peer has the same generation. */
  readonly state: 'starting' | 'caughtUp' | 'copying' | 'waiting' | 'blocked' | 'paused';
  /** Why the topic waits, or what fails. */
  readonly reason: string | undefined;
  /** The time since the oldest unconfirmed write was known. It is undefined while that is unknown, as after a start. */
  readonly lagMs: number | undefined;
  /** The sum for all segments, if the store has `backlog`. */
  readonly backlog: SegmentBacklog | undefined;
  readonly segments: readonly ReplicatedSegment[];
}

/** The state of one topic. */
export interface TopicStatus extends TopicId {
  readonly peers: readonly TopicPeerStatus[];
  /** How far the layouts have converged, while they differ or change. */
  readonly convergence: ControllerStatus | undefined;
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
  /** The highest lag of a topic. It is undefined while it is unknown for a topic. */
  readonly lagMs: number | undefined;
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

/** The state of the whole replication, as JSON. Its size does not grow with the topics. */
export interface ClusterStatus {
  readonly cluster: string;
  /** It is `unknown` while no fault is known, and a topic has not been compared with a peer. A pause counts as a fault. */
  readonly health: 'healthy' | 'unhealthy' | 'unknown';
  /** Why the replication is not healthy, as sentences. */
  readonly problems: readonly string[];
  readonly peers: readonly PeerStatus[];
}
