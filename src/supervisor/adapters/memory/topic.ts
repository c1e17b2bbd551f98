/**
 * A scalable topic in memory: a layout, a log per segment, dedup state, subscriptions and cursors. Tests, demos and simulations
 * use it, and it is the shortest example of what a host must implement to replicate its own topics.
 */
import { DedupWindow } from '../../../modules/dedup-keys/index.js';
import type { EntryBuffers, SourcePosition } from '../../../modules/entry/index.js';
import { IsthmusError, show } from '../../../modules/errors.js';
import { findActiveSegment, type Layout, type Segment } from '../../../modules/layout/index.js';
import type {
  AtomicSegmentHost,
  AuditedTopic,
  AuditStore,
  CopyStore,
  CursorStore,
  EntrySource,
  LayoutStore,
  LockedSubscription,
  RemoteTopic,
  StoredEntry,
} from '../../ports/index.js';
import { memoryAudited, memoryAuditStore } from './audited.js';
import { memoryCursors } from './cursors.js';
import { layoutHost } from './layout-host.js';
import { lockSubscription } from './locked-subscription.js';
import { type MemoryRemoteOptions, memoryRemote } from './remote.js';
import { memorySource, replicationSubscription } from './source.js';
import { MemoryTopicStore } from './store.js';

/** The cluster, the first layout and the size limit of a `MemoryTopic`. */
export interface MemoryTopicOptions {
  readonly cluster: string;
  readonly layout: Layout;
  /** The largest entry, in bytes; default 5 MiB, as for a Pulsar broker. */
  readonly maxEntryBytes?: number;
}

const DEFAULT_MAX_ENTRY_BYTES = 5 * 1024 * 1024;

/** One topic on one cluster. Applications store their messages in it; replicators read from it and write to it. */
export class MemoryTopic {
  private readonly store: MemoryTopicStore;

  constructor({ cluster, layout, maxEntryBytes = DEFAULT_MAX_ENTRY_BYTES }: MemoryTopicOptions) {
    this.store = new MemoryTopicStore(cluster, layout, maxEntryBytes);
  }

  get cluster(): string {
    return this.store.cluster;
  }

  get layout(): Layout {
    return this.store.layout;
  }

  /**
   * Applies a layout mutation. New segments inherit the dedup state of those that they replace, sealed
   * ones accept no more writes, and the entries of segments that are no longer in the layout are deleted.
   */
  change(mutation: (layout: Layout) => Layout): void {
    const next = mutation(this.store.layout);
    if (next !== this.store.layout) this.store.record(next);
  }

  layoutHost(): { readonly store: LayoutStore; readonly segments: AtomicSegmentHost } {
    return layoutHost(this.store);
  }

  /** Returns the active segment whose range contains this key hash. */
  route(segmentHash: number): Segment {
    return findActiveSegment(this.store.layout, segmentHash);
  }

  /**
   * Stores an entry of a local producer. Returns its position, or `sealed` if the segment accepts no more writes. Throws
   * `invalidArgument` for a segment that does not exist, and `tooLarge`.
   */
  append(segmentId: number, buffers: EntryBuffers): SourcePosition | 'sealed' {
    const { maxEntryBytes } = this.store;
    const log = this.store.log(segmentId);
    if (log.sealed) return 'sealed';
    const length = buffers.head.length + buffers.payload.length;
    if (length > maxEntryBytes) {
      throw new IsthmusError('tooLarge', `an entry of ${length} bytes; the limit is ${maxEntryBytes}`);
    }
    return log.append(buffers);
  }

  /**
   * Returns a segment's retained entries in order. In their positions, the ledger id is the segment id, and entry ids start at 0.
   * The result includes markers (entries with a `markerType`), which consumers must skip. Throws `invalidArgument` for a segment
   * that does not exist.
   */
  entries(segmentId: number): readonly StoredEntry[] {
    return this.store.log(segmentId).entries;
  }

  /**
   * Deletes the entries of a segment up to a position, as a broker does, and returns how many were deleted. Entries that a
   * subscription, a replication cursor or a pin still needs are kept. With `force`, they are deleted too, as by a time to live or
   * a quota, and the subscriptions move past them.
   */
  trim(segmentId: number, upTo: SourcePosition, { force = false }: { readonly force?: boolean } = {}): number {
    const log = this.store.log(segmentId);
    return log.trim(log.placeAfter(upTo), this.store.subscriptions.keys(), force);
  }

  /** Number of entries in a segment that a remote has not acknowledged. Entries that consumers never see do not count. */
  backlog(segmentId: number, remoteCluster: string): number {
    return this.store.log(segmentId).unacknowledged(replicationSubscription(remoteCluster)).length;
  }

  /** Subscribes at the start of every segment. Throws `invalidArgument` if a replicator or a pin uses the subscription name. */
  subscribe(name: string): void {
    this.store.subscribe(name, 'local');
  }

  /**
   * Acknowledges a segment for a local subscription, up to a position or to its current end. Throws `invalidOperation` if another
   * consumer has taken over the subscription.
   */
  consume(name: string, segmentId: number, upTo?: SourcePosition): void {
    const log = this.store.log(segmentId);
    this.checkSubscription(name);
    this.store.checkHolder(name);
    log.acknowledge(name, upTo === undefined ? log.end : log.placeAfter(upTo));
  }

  /** Takes over a local subscription, to consume its entries or to move it to another cluster with `planTransfer`. */
  lockSubscription(name: string): LockedSubscription {
    this.checkSubscription(name);
    return lockSubscription(this.store, name);
  }

  unsubscribe(name: string): void {
    this.checkSubscription(name);
    this.store.unsubscribe(name);
  }

  private checkSubscription(name: string): void {
    if (this.store.subscriptions.get(name) === 'local') return;
    throw new IsthmusError('invalidArgument', `subscription ${show(name)}: the topic has no such subscription`);
  }

  /** The topic as the source of replication to one remote. Creates a subscription, which keeps unacknowledged entries. */
  source(remoteCluster: string): EntrySource {
    return memorySource(this.store, remoteCluster);
  }

  cursors(remoteCluster: string): CursorStore {
    return memoryCursors(this.store, remoteCluster);
  }

  /** The topic as one side of a comparison. */
  audited(): AuditedTopic {
    return memoryAudited(this.store);
  }

  /** Keeps the progress of the continuous audit of the replication to one remote. */
  auditStore(remoteCluster: string): AuditStore {
    return memoryAuditStore(this.store, remoteCluster);
  }

  /**
   * The topic as the destination of replication from one source cluster. `send` delivers its result before it returns. With
   * `dedup: 'readBack'`, it creates a pin for that cluster, which keeps entries until they are read back.
   */
  remote(sourceCluster: string, options: MemoryRemoteOptions = {}): RemoteTopic {
    return memoryRemote(this.store, sourceCluster, options);
  }

  /** Lets other clusters store entries in this topic over HTTP. */
  copyStore(): CopyStore {
    const { store } = this;
    return {
      maxEntryBytes: store.maxEntryBytes,
      layouts: (signal) => store.watch(signal),
      segment: async (segmentId) => {
        const log = store.logs.get(segmentId);
        return log && { sealed: log.sealed, window: log.window.snapshot() };
      },
      update: async (segmentId, decide) => {
        const log = store.logs.get(segmentId);
        if (log === undefined || log.sealed) return 'sealed';
        const { entries, window } = decide(log.window.snapshot());
        for (const bytes of entries) log.append({ head: bytes, payload: new Uint8Array(0) });
        log.window = DedupWindow.restore(window);
        return 'stored';
      },
    };
  }

  /**
   * Copies the layout, the entries, the positions of the subscriptions and the cursors. The returned function puts the copy back,
   * so that the topic goes back in time. Open producers and waiting reads then fail.
   */
  backUp(): () => void {
    return this.store.backUp();
  }

  /** Makes the next write to a segment fail, as a full disk does: `append` throws, and a replicator gets `unavailable`. */
  failNextWrite(segmentId: number): void {
    this.store.log(segmentId).nextWriteFails = true;
  }

  /**
   * Disconnects the producers of one source cluster, or of all clusters, and frees their names. Later sends on these producers
   * get the result `ambiguous`.
   */
  disconnect(sourceCluster?: string): void {
    for (const { producers } of this.store.logs.values()) {
      for (const producer of [...producers.values()]) {
        if (sourceCluster === undefined || producer.sourceCluster === sourceCluster) producer.cut();
      }
    }
  }
}
