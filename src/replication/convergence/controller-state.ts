/**
 * The controller of one topic on one cluster: its state, the events that it receives, and the effects that it emits.
 * `stepController` computes the next state. Time and random numbers are fields of the events.
 */

import type { Shape } from '../../modules/join-lattice/index.js';
import type { Layout } from '../../modules/layout/index.js';
import type { Caps, ColdMarks, PeerState, ShapeDifference } from '../../modules/merge-rule/internal.js';
import type { HashRange } from '../../modules/ring/index.js';
import type { Operation } from '../layout-changes/index.js';
import type { ExchangeResult } from './exchange.js';
import type { PolicyDecision } from './policy.js';

/** The options of a controller. Times are in milliseconds. */
export interface ControllerOptions {
  readonly cluster: string;
  readonly caps: Caps;
  /** Splits by peers are adopted only up to this segment count. Default: the local `maxSegments` times the number of clusters. */
  readonly foldLimit?: number;
  /** The most buckets of one segment that the cluster accepts; default 1,024. */
  readonly bucketLimit?: number;
  /**
   * Set this for a broker that cannot replace a layout atomically, and needs one request per split, merge or bucket change.
   * `maxBuckets` is the broker's limit of buckets per segment.
   */
  readonly operations?: { readonly maxBuckets: number };
  /** Maximum time in ms that automatic splits and bucket changes wait for a peer to report its layout; default 30,000. */
  readonly peerSilenceGraceMs?: number;
  /** The interval at which this cluster sends its state to the peers even if nothing has changed; default 60,000. */
  readonly antiEntropyMs?: number;
  /** The longest wait before the first retry of a send to a peer; default 200. It doubles with each further retry. */
  readonly retryInitialMs?: number;
  /** The longest wait before any retry; default 30,000. */
  readonly retryMaxMs?: number;
}

/** The options of a layout controller, with their defaults applied. */
export type ResolvedControllerOptions = ControllerOptions &
  Required<
    Pick<ControllerOptions, 'peerSilenceGraceMs' | 'antiEntropyMs' | 'retryInitialMs' | 'retryMaxMs' | 'bucketLimit'>
  >;

/** The state of one peer as the controller knows it. It is not persisted. */
export interface PeerRecord {
  readonly cluster: string;
  /** Timestamp at which the controller started to wait for this peer's first state. */
  readonly sinceMs: number;
  /** The layout, cold marks and limits that the peer last reported; undefined until its first report. */
  readonly state?: PeerState;
  readonly heardAtMs?: number;
  /** The last epoch of this cluster's layout that the peer has acknowledged. */
  readonly ackedEpoch?: number;
  /** True if the peer was never heard, and does not support the exchange of layouts. */
  readonly unsupported: boolean;
  /** The in-flight message that carries this cluster's state to the peer. There is at most one. */
  readonly inFlight?: { readonly pushId: number; readonly epoch: number };
  /** True if the state of this cluster has changed since it was last sent to the peer. */
  readonly dirty: boolean;
  /** The number of consecutive failed sends to the peer. */
  readonly attempts: number;
  /** Timestamp of the next retry of a failed send. */
  readonly retryAtMs?: number;
  /**
   * True if the peer was reachable, but rejected the last layout update from this cluster. While this is set, an incoming message
   * from the peer does not reset the retry backoff.
   */
  readonly refused: boolean;
  /** The error of the last failed send to the peer. */
  readonly lastError?: string;
  /** True if this cluster does not adopt the peer's boundaries, because the result would have too many segments or buckets. */
  readonly leftOut: boolean;
  /** True if the peer's layout epoch has decreased, for example after a restore from backup. */
  readonly wentBack: boolean;
  /** Timestamp at which the peer began to diverge: its layout differs, or it lacks entries of a sealed segment. */
  readonly divergedSinceMs?: number;
  /** How long the peer was out of sync with this cluster the last time, in milliseconds. */
  readonly lastLagMs?: number;
}

/** All that the state machine of a layout controller knows. `startController` returns the first state. */
export interface ControllerState {
  readonly options: ResolvedControllerOptions;
  readonly term?: number;
  readonly layout: Layout;
  /** The target shape of the multi-step layout change in progress. */
  readonly goal?: Shape;
  /**
   * Boundaries that auto-scaling or an operator has requested, and that are not in the layout yet. Only the additions are kept,
   * because a saved copy of the whole layout would undo any merges made in the meantime.
   */
  readonly wish?: ShapeDifference;
  /** The last split, merge or bucket change sent to the broker. Kept so that it is not mistaken for an external layout change. */
  readonly performing?: Operation;
  readonly revision: number;
  readonly nextPushId: number;
  readonly peers: ReadonlyMap<string, PeerRecord>;
  /** The cold marks from the last run of the auto-scaling policy; undefined before its first run. */
  readonly policyMarks?: ColdMarks;
  /** Cold marks set by operators. Unlike automatic marks, they last until they are withdrawn or become invalid. */
  readonly manualMarks: ColdMarks;
  /** True while a layout change is in progress. The controller makes only one at a time. */
  readonly isChanging: boolean;
  /** A layout notification that arrived while this controller was changing the layout. It is handled after that change. */
  readonly seenLayout?: Layout;
  /** The number of failed layout changes in a row, and when the next attempt starts. */
  readonly changeAttempts: number;
  readonly changeRetryAtMs?: number;
  /** Why the last layout change failed; undefined after a change has succeeded, or when the layout needs no change any more. */
  readonly changeError?: string;
  /** Pending requests from peers. The controller answers them when its current layout change has finished. */
  readonly waiting: readonly { readonly requestId: number; readonly peer: string }[];
  /** For each peer: the sealed segments that are completely replicated to it. Absent if this is not known. */
  readonly drained?: ReadonlyMap<string, readonly number[]>;
  readonly antiEntropyAtMs: number;
  readonly wakeAtMs?: number;
  readonly lastSplitAtMs?: number;
  readonly lastMergeAtMs?: number;
  readonly lastRebucketAtMs?: number;
}

/** A change that an operator has requested. */
export type ManualOperation =
  | { readonly type: 'split'; readonly segmentId: number; readonly at?: readonly number[] }
  /** Marks the boundary as no longer needed (cold). The segments on both sides are merged when no cluster needs it. */
  | { readonly type: 'merge'; readonly boundary: number }
  /** Sets a segment's bucket boundaries to `splits`. New boundaries are added at once; obsolete ones get a cold mark. */
  | { readonly type: 'rebucket'; readonly segmentId: number; readonly splits: readonly number[] }
  /** Withdraws cold marks set by operators: the mark of one segment boundary, or all bucket boundary marks in a hash range. */
  | { readonly type: 'withdraw'; readonly boundary: number }
  | { readonly type: 'withdraw'; readonly range: HashRange };

/** An event for the controller. `random` is a random number in [0, 1) for the delay of a retry. */
export type ControllerEvent = { readonly nowMs: number } & (
  | { readonly type: 'tick' }
  /** The layout was loaded, or the store has reported that it has changed. */
  | { readonly type: 'layout'; readonly layout: Layout; readonly reloaded?: boolean }
  | { readonly type: 'committed'; readonly layout: Layout }
  /** The layout change was rejected because of a concurrent write. The event carries the currently stored layout. */
  | { readonly type: 'conflict'; readonly layout: Layout }
  | { readonly type: 'changeFailed'; readonly reason: string; readonly layout: Layout; readonly random: number }
  /** A layout update has arrived from a peer. The controller's response carries the same `requestId`. */
  | { readonly type: 'pushed'; readonly requestId: number; readonly from: string; readonly state: PeerState }
  | {
      readonly type: 'answered';
      readonly peer: string;
      readonly pushId: number;
      readonly result: Omit<ExchangeResult, 'topic'>;
      readonly random: number;
    }
  | {
      readonly type: 'pushFailed';
      readonly peer: string;
      readonly pushId: number;
      readonly reason: string;
      readonly unsupported: boolean;
      readonly random: number;
    }
  /** For each peer: the sealed segments that are completely replicated to it. */
  | { readonly type: 'drained'; readonly drained: ReadonlyMap<string, readonly number[]> }
  | { readonly type: 'policy'; readonly decision: PolicyDecision }
  | { readonly type: 'manual'; readonly operation: ManualOperation }
  /** All clusters between which the topic is replicated, except this one. The list may be empty. */
  | { readonly type: 'members'; readonly members: readonly string[] }
);

/** An action that the caller of the state machine has to carry out. */
export type ControllerEffect =
  /** Store `layout` with a compare-and-set on the epoch. Reply with the event `committed`, `conflict` or `changeFailed`. */
  | { readonly type: 'commit'; readonly expectedEpoch: number; readonly layout: Layout }
  /** Ask the broker for one split, merge or bucket change. Reply with the event `committed` or `changeFailed`. */
  | { readonly type: 'perform'; readonly operation: Operation }
  | { readonly type: 'push'; readonly peer: string; readonly pushId: number; readonly state: PeerState }
  | { readonly type: 'answer'; readonly requestId: number; readonly result: Omit<ExchangeResult, 'topic'> }
  /** Reload the stored layout. Reply with a `layout` event whose flag `reloaded` is set. */
  | { readonly type: 'reload' }
  /** Asks the caller to deliver a `tick` event at `atMs`. Replaces any previously requested timer. */
  | { readonly type: 'wake'; readonly atMs: number }
  /** Report a notice to operators. */
  | { readonly type: 'report'; readonly report: ControllerReport };

/** A decision or a problem of a layout controller that operators should know of. */
export type ControllerReport =
  /** Cold marks set by operators were dropped, because their boundaries no longer separate siblings. */
  | { readonly type: 'markDropped'; readonly boundaries: readonly number[] }
  /** An automatic split or bucket change was skipped, because it would exceed some cluster's segment or bucket limit. */
  | { readonly type: 'capped'; readonly action: 'split' | 'rebucket' }
  /** An automatic split or bucket change was postponed, because the listed peers have not reported their layouts yet. */
  | { readonly type: 'deferred'; readonly action: 'split' | 'rebucket'; readonly unheard: readonly string[] }
  /** A peer has more segments or buckets than this cluster accepts from peers, so its boundaries were not added here. */
  | { readonly type: 'leftOut'; readonly peer: string }
  /** A layout update from a peer was ignored, because its epoch is lower than the epoch that this peer reported earlier. */
  | { readonly type: 'wentBack'; readonly peer: string; readonly epoch: number };

/** The next state of a layout controller, and the effects that the caller must carry out. */
export interface ControllerStep {
  readonly state: ControllerState;
  readonly effects: readonly ControllerEffect[];
}
