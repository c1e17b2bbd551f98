import type { Layout } from '../../modules/layout/index.js';
import type { PeerState } from '../../modules/merge-rule/internal.js';
import type { Clock, Random } from '../../platform/ports/index.js';
import type {
  ControllerOptions,
  ControllerReport,
  ControllerStatus,
  ExchangeResult,
  LocalPolicy,
  ManualOperation,
} from '../convergence/index.js';
import type { LayoutHost, LoadSource, PeerChannel } from './ports/index.js';

/** What a layout controller needs from its host: the layout of the topic, and a channel to the other clusters. */
export interface LayoutControllerPorts {
  readonly host: LayoutHost;
  readonly channel: PeerChannel;
  /** Splits and merges segments by their load. Without it, only other clusters and operators change the layout. */
  readonly policy?: { readonly policy: LocalPolicy; readonly loads: LoadSource } | undefined;
  /**
   * Returns true if a sealed segment is fully replicated to a peer, like `Replicator.hasDrained`. Without this function, the
   * status compares only the layouts, and reports a range as converged while its older entries are still being replicated.
   */
  readonly hasDrained?: (peer: string, segmentId: number) => boolean | undefined;
  /** The clock for timers and timestamps; default: the system clock. */
  readonly clock?: Clock;
  readonly random?: Random;
}

/** The options of `createLayoutController`. */
export interface LayoutControllerOptions extends Omit<ControllerOptions, 'operations'> {
  /** The topic's name, the same on every cluster. */
  readonly topic: string;
  /** The clusters between which the topic is replicated. Listing the local cluster is optional. */
  readonly members: readonly string[];
  /** The leadership term; must grow with each new controller. Needed if the topic can be recreated or has several controllers. */
  readonly term?: number;
  /** The longest delay between two attempts while the layout store cannot be reached, in milliseconds; default 1,000. */
  readonly retryDelayMs?: number;
}

/** What a layout controller reports to a `for await` loop over it. */
export type LayoutControllerEvent =
  /** The topic's layout has changed, whether or not this controller made the change. */
  | { readonly type: 'layout'; readonly layout: Layout }
  | { readonly type: 'report'; readonly report: ControllerReport }
  /** A call to an adapter has failed. The controller keeps running and retries. */
  | { readonly type: 'failed'; readonly error: unknown };

/** Keeps the layout of one topic equal to that on other clusters. Iterating over it yields the events that occur from then on. */
export interface LayoutController extends AsyncIterable<LayoutControllerEvent> {
  readonly topic: string;
  /**
   * Loads the layout, repairs a change that a crash has interrupted, and sends the layout to every peer. If a classic topic is
   * still being migrated to a scalable one, `start` returns immediately, and the controller starts after the migration.
   */
  start(): Promise<void>;
  /** Ends the exchange with the peers, and waits until a layout change in progress is finished. */
  stop(): Promise<void>;
  /** The status of the controller; undefined until the layout has been loaded. */
  status(): ControllerStatus | undefined;
  /** The numbers of successful and failed requests to each peer since the controller was created. */
  exchanges(): ReadonlyMap<string, { readonly succeeded: number; readonly failed: number }>;
  /**
   * Handles a layout received from another cluster. Resolves with the local layout, once any resulting change is stored. `from`
   * is the authenticated name of the calling cluster.
   */
  receive(from: string, state: PeerState): Promise<ExchangeResult>;
  /**
   * Splits or merges segments, or changes their buckets, for an operator. If this is not possible, throws `invalidOperation` or
   * `invalidArgument`, and changes nothing.
   */
  operate(operation: ManualOperation): void;
  /** Replaces the list of clusters between which the topic is replicated. */
  changeMembers(members: readonly string[]): void;
  /** Evaluates the load policy, which decides on splits and merges, immediately instead of at the next interval. */
  evaluatePolicy(): Promise<void>;
}
