/** A move as one of several that are cut over together. */
import type { InventoryItem } from '../core/inventory/index.js';
import type { CutoverPorts } from './cutover.js';
import type { OpenedMove } from './supervised-cluster.js';

/** The record of a group. Each of its moves stores a copy, because their destinations can be on different clusters. */
export interface GroupRecord extends NonNullable<OpenedMove['group']> {
  /** True if the cut-over closes the address of the clients. It may be closed in each phase between `preparing` and `done`. */
  readonly keepsClients: boolean;
}

/** The producers, consumers and readers of applications. */
export interface RunningClients {
  /** Returns what each connected client will do when it is sent to the destination. Rejects if no client can follow. */
  plan(): Promise<readonly InventoryItem[]>;
  /** Returns a description of each connected client. */
  connectedTo(end: 'source' | 'destination'): Promise<readonly string[]>;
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
export type SwitchAddress = (to: 'closed' | 'source' | 'destination') => Promise<void>;
