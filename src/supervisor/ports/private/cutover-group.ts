/** A move as one of several that are cut over together. */
import type { InventoryItem } from '../../core/inventory/index.js';
import type { CutoverPorts } from '../cutover.js';
import type { OpenedMove } from '../supervised-cluster.js';

export type ClusterEnd = 'source' | 'destination';

/** The number of clients of a topic by their kind, such as `a consumer of billing`. */
export type ClientCounts = ReadonlyMap<string, number>;

/** The record of a group. Each of its moves stores a copy, because their destinations can be on different clusters. */
export interface GroupRecord extends NonNullable<OpenedMove['group']> {
  /** True if the cut-over closes the address of the clients. It may be closed in each phase between `preparing` and `done`. */
  readonly keepsClients: boolean;
  /** The clients of this move that were connected when the address was closed. */
  readonly awaited?: ClientCounts | undefined;
}

/** The producers, consumers and readers of applications. */
export interface RunningClients {
  /** Returns what each connected client will do when it is sent to the destination. Rejects if no client can follow. */
  plan(): Promise<readonly InventoryItem[]>;
  /** Returns a description of each connected client. */
  connectedTo(end: ClusterEnd): Promise<readonly string[]>;
  /** A client counts once, however many partitions it uses. Without this method, a cut-over waits for no client. */
  count?(end: ClusterEnd): Promise<ClientCounts>;
  /** Makes the clients of the source look their topic up again. */
  disconnect(): Promise<void>;
}

export interface GroupMember {
  readonly topic: string;
  readonly ports: CutoverPorts;
  readonly record?: {
    load(): Promise<GroupRecord | undefined>;
    store(record: GroupRecord | undefined): Promise<void>;
  };
  readonly clients?: RunningClients;
}

/**
 * Lets the address that the clients use lead to a cluster, or refuse connections, and ends the connections that pass through it.
 * The call is safe to repeat.
 */
export type SwitchAddress = (to: 'closed' | ClusterEnd) => Promise<void>;
