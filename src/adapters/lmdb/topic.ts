/** A scalable topic in LMDB: its layout, the log and dedup state of each segment, and the replication cursors. */

import type { DedupWindow, Offer } from '../../modules/dedup-keys/index.js';
import type { EntryBuffers, SourcePosition } from '../../modules/entry/index.js';
import { findActiveSegment, type Layout, type Segment } from '../../modules/layout/index.js';
import { detached } from '../../platform/index.js';
import type {
  AtomicSegmentHost,
  CursorStore,
  EntrySource,
  LayoutStore,
  LockedSubscription,
  RemoteTopic,
  StoredEntry,
} from '../../ports/index.js';
import { appendEntry, checkSize } from './append.js';
import type { AppendResult } from './append-result.js';
import { checkName } from './checks.js';
import { cursorStore } from './cursor-store.js';
import { firstAfter } from './entry-keys.js';
import { layoutStore, segmentHost } from './layout-host.js';
import { lockSubscription } from './locked-subscription.js';
import { remoteTopic } from './remote.js';
import { entrySource } from './source.js';
import type { TopicState } from './topic-state.js';
import { loadWindow } from './windows.js';

/**
 * The producer name and source position of a replicated entry, used for deduplication.
 *
 * @deprecated Use `lmdbStorage` with `openBroker`.
 */
export interface AppendOffer extends Offer {
  /** The name of the producer. Each segment of each source cluster has its own producer. */
  readonly producer: string;
}

/**
 * One topic on one cluster. Applications store their messages in it; replicators read from it and write to it.
 *
 * @deprecated Use `lmdbStorage` with `openBroker`.
 */
export class LmdbTopic {
  private readonly lockedSubscriptions = new Set<string>();

  /** Use `LmdbStore.topic` to get a topic. @internal */
  constructor(
    private readonly state: TopicState,
    private readonly removed: () => void,
  ) {}

  get name(): string {
    return this.state.name;
  }

  get cluster(): string {
    return this.state.cluster;
  }

  get layout(): Layout {
    return this.state.layout();
  }

  /** Returns the active segment whose range contains this key hash. */
  route(segmentHash: number): Segment {
    return findActiveSegment(this.layout, segmentHash);
  }

  /**
   * Stores an entry at the end of a segment. With `offer` (producer name and source position), the entry is deduplicated.
   * Concurrent appends are stored and resolve in the order of the calls; a resolved append is on disk. Rejects with `tooLarge`,
   * or with `invalidArgument` for a segment that does not exist. After any other error, the entry may or may not be stored.
   */
  async append(segmentId: number, buffers: EntryBuffers, given?: AppendOffer): Promise<AppendResult> {
    const { state } = this;
    const offer = detached(given);
    if (offer !== undefined) checkName('producer', offer.producer);
    checkSize(state, buffers);
    const result = await state.environment.transact((tables) =>
      appendEntry(tables, state, segmentId, buffers, offer?.producer, offer),
    );
    if (result.type === 'stored') state.wakeSegments([segmentId]);
    return result;
  }

  /** Yields the stored entries of a segment that come after the position `after`, in order. */
  entries(segmentId: number, after?: SourcePosition): Generator<StoredEntry, void, undefined> {
    return this.state.entries(segmentId, firstAfter(segmentId, after));
  }

  /** Number of entries in a segment that a remote has not acknowledged. */
  backlog(segmentId: number, remoteCluster: string): number {
    return this.state.backlog(segmentId, remoteCluster);
  }

  /** Returns a copy of the segment's dedup state for all producers. */
  window(segmentId: number): DedupWindow {
    this.state.segment(segmentId);
    return loadWindow(this.state.environment.tables, this.state.id, segmentId);
  }

  layoutHost(): { readonly store: LayoutStore; readonly segments: AtomicSegmentHost } {
    return { store: layoutStore(this.state, this.removed), segments: segmentHost(this.state) };
  }

  cursors(remoteCluster: string): CursorStore {
    checkName('cluster', remoteCluster);
    return cursorStore(this.state, remoteCluster);
  }

  /**
   * Takes over a subscription, to consume its entries or to move it to another cluster with `planTransfer`. A subscription with a
   * new name begins at the start of every segment.
   */
  lockSubscription(name: string): LockedSubscription {
    checkName('subscription', name);
    return lockSubscription(this.state, name, this.lockedSubscriptions);
  }

  source(remoteCluster: string): EntrySource {
    checkName('cluster', remoteCluster);
    return entrySource(this.state, remoteCluster);
  }

  remote(sourceCluster: string): RemoteTopic {
    checkName('cluster', sourceCluster);
    return remoteTopic(this.state, sourceCluster);
  }
}
