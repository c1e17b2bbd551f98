import type { ClusterClock } from '../clock.js';
import type { ReceiverOptions } from '../options.js';
import type { BlockedBatch } from '../peer-status.js';
import type { LimitedStore } from '../store-access.js';
import type { GuardedPeer, SenderControls } from '../topics/index.js';

/** What the peers need of the replication. */
export interface PeersContext<Data> {
  readonly store: LimitedStore<Data>;
  readonly settings: ReceiverOptions & { readonly maxReplicaLagMs: number };
  readonly clock: ClusterClock;
}

/** The part of `Topics` that the peers control. */
export interface Senders<Data> {
  join(name: string, peer: GuardedPeer<Data>): SenderControls;
  leave(name: string): void;
  /** Returns undefined for a topic that no sender has. */
  get(topic: string): object | undefined;
  takeRestore(): void;
  skip(batch: BlockedBatch): Promise<boolean>;
}
