/** One move, as its cut-over uses it. */

import type { SegmentPlace } from '../../modules/entry/index.js';
import type { InventoryItem } from '../core/inventory/index.js';
import type { AuditPorts, AuditStore } from './audited-topic.js';
import type { MovePositions } from './private/move-positions.js';
import type { SubscriptionCluster } from './subscription-cluster.js';

/**
 * - `fencing`: the producers of the source are stopped, and the last messages are being copied.
 * - `done`: the applications may use the destination. The producers of the source stay stopped.
 * - `terminated`: the source accepts no message ever again.
 */
export type CutoverStage = 'fencing' | 'done' | 'terminated';

/** Where a later comparison can continue, by segment id. */
export interface VerifyMarks {
  /** The source was compared up to these places. */
  readonly source: ReadonlyMap<number, SegmentPlace>;
  /** The copies of all later entries are stored after these places. */
  readonly destination: ReadonlyMap<number, SegmentPlace>;
}

/** The stored progress of a cut-over, from which an interrupted one continues. */
export interface CutoverRecord {
  readonly stage: CutoverStage;
  readonly marks: VerifyMarks;
  /** The exclusive producers that the fence has displaced. They do not continue after an undo. `enter` finds and keeps them. */
  readonly endedProducers?: readonly string[];
}

/** A durable subscription of an application. */
export interface MovedSubscription {
  readonly name: string;
  /** The number of connected consumers. */
  readonly consumers: number;
  /** The number of unacknowledged entries. */
  readonly backlog: number;
}

/** The ports of a cut-over. The names of the two clusters differ, and that of the source is the one in the copies. */
export interface CutoverPorts {
  readonly source: SubscriptionCluster;
  readonly destination: SubscriptionCluster;
  readonly compared: Omit<AuditPorts, 'store'>;
  /** Keeps what was prepared while the applications ran, so that an interrupted cut-over continues there. */
  readonly preparation?: AuditStore;
  /** Without it, the backlog of each subscription is read on both topics while its consumers are stopped. @internal */
  readonly positions?: MovePositions;
  /** The subscriptions of the source. */
  subscriptions(): Promise<readonly MovedSubscription[]>;
  /** The subscriptions on which no consumer has requested messages since a broker loaded the source. @internal */
  unusedSinceLoad?(): Promise<readonly string[]>;
  /** Creates a subscription of the source on the destination, at its first message. An existing one keeps its position. */
  createSubscription(name: string): Promise<void>;
  /** Returns the stored record; undefined before the cut-over. */
  load(): Promise<CutoverRecord | undefined>;
  /**
   * Stores a record, and does what its stage says; undefined lets the producers of the source continue. The destination keeps all
   * its messages until the stage is `done`. The call is safe to repeat.
   */
  enter(record: CutoverRecord | undefined): Promise<void>;
  /** Lets a destination that is cut over delete messages, if `enter` has left that for later. @internal */
  stopKeeping?(): Promise<void>;
  /** Removes the subscriptions of the move from a destination that is cut over. Returns a warning if one stays. @internal */
  detach?(): Promise<readonly string[]>;
  /** Returns what the source has and the destination will lack. With `carries`, it first carries what it can. */
  leftBehind?(options: { readonly carries: boolean }): Promise<readonly InventoryItem[]>;
  /** Returns sentences for the operator about what the cut-over cannot do with these ports. */
  warnings?(): Promise<readonly string[]>;
  /** After `leftBehind`: why the destination would lose new messages, and the way out. @internal */
  objection?(): string | undefined;
  /** Returns why the hand-over to the destination would fail now, and the way out. @internal */
  whyUnready?(): Promise<string | undefined>;
  /** Returns why the destination does not work, so that the way back has to stay open, and the remedy. @internal */
  whyNotTerminate?(signal: AbortSignal): Promise<string | undefined>;
  /** Returns why the source would refuse a fence now, and the way out; undefined if nothing is known against it. */
  whyUnfenceable?(): Promise<string | undefined>;
  /** Returns why a producer can send to the source now; undefined if the fence holds. */
  whyUnfenced(): Promise<string | undefined>;
}
