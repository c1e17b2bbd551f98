/**
 * The replication from one simulated cluster to another: the production replicator, on ports that are slow and leave entries out.
 * The faults of its calls belong to the simulation of replication.
 */

import { producerKey, type SegmentIdentity } from '../../../../src/modules/dedup-keys/index.js';
import { joinBuffers, lowestPosition, readEntry, type SourcePosition } from '../../../../src/modules/entry/index.js';
import { Notifier } from '../../../../src/platform/index.js';
import { recordOf } from '../../../../src/supervisor/core/replication/index.js';
import type {
  Clock,
  CursorRecord,
  EntrySource,
  Random,
  RemoteTopic,
  Send,
  SendResult,
} from '../../../../src/supervisor/ports/index.js';
import { createReplicator, type Replicator } from '../../../../src/supervisor/runtime/index.js';
import { BrokenInvariant } from '../../../../src/testing/simulator/broken-invariant.js';
import type { SimulatedCluster } from './cluster.js';
import type { SimulatedSegment, Stored } from './segment.js';

export class SimulatedDirection {
  /** The direction copies nothing before this time, because it has not started or is paused. */
  resumesAtMs = 0;
  /** The fault that hits the next original entry, which is then not copied. */
  nextOmission: 'skipped' | 'lost' | undefined;
  private readonly cursors = new Map<number, CursorRecord>();
  private readonly acknowledged = new Map<number, SourcePosition>();
  /** By source segment and remote segment. */
  private readonly watermarks = new Map<string, SourcePosition>();
  /** The entries that the destination refuses, until an operator skips them. */
  private readonly refused = new Set<Stored>();
  private readonly steps = new Notifier();
  private limit = 0;
  private replicator: Replicator | undefined;

  constructor(
    readonly from: SimulatedCluster,
    readonly to: SimulatedCluster,
    private readonly timing: { readonly clock: Clock; readonly random: Random },
  ) {
    to.cursors.set(from.name, this.cursors);
    this.replicator = this.start();
  }

  /** Call this after `stop`, when the topic of a cluster was created again. The next step starts a new replicator. */
  recreated(cluster: SimulatedCluster): void {
    (cluster === this.from ? this.acknowledged : this.watermarks).clear();
    this.replicator = undefined;
  }

  private start(): Replicator {
    const { cursors, timing } = this;
    const write = async (changes: ReadonlyMap<number, CursorRecord | undefined>) => {
      for (const [id, record] of changes) record === undefined ? cursors.delete(id) : cursors.set(id, record);
      return { type: 'written' } as const;
    };
    const replicator = createReplicator(
      {
        source: this.source(),
        remote: this.remote(),
        cursors: { load: async () => new Map(cursors), write },
        ...timing,
      },
      { codecs: {}, cursorDelayMs: 500, backlogDelayMs: 60_000, maxReplicaLagMs: 0 },
    );
    replicator.start();
    return replicator;
  }

  /** Lets the replicator see the layouts, and read at most `limit` entries of each segment. */
  step(limit: number): void {
    if (this.from.isLost || this.to.isLost) return;
    this.replicator ??= this.start();
    this.limit = limit;
    this.steps.wake();
    if (this.refused.size === 0) return;
    for (const { segmentId, held } of this.replicator.status().segments) {
      if (held !== undefined) this.replicator.skip(segmentId, held.position);
    }
  }

  /** Throws if a segment has stopped, because the simulation would then check little. */
  async stop(): Promise<void> {
    const failed = this.replicator?.status().segments.find(({ state }) => state === 'stopped');
    if (failed === undefined) return this.replicator?.stop();
    throw new BrokenInvariant(
      `progress: segment ${failed.segmentId} of ${this.from.name} has stopped: ${failed.error}`,
    );
  }

  /** The number of entries of a segment that the source may delete. */
  released(segment: SimulatedSegment): number {
    return segment.countUpTo(this.acknowledged.get(segment.segmentId));
  }

  hasDrained({ segmentId }: SimulatedSegment): boolean {
    const segment = this.from.layout.segments.get(segmentId);
    return (segment && recordOf(segment, this.cursors)?.drained) ?? false;
  }

  private async *layoutsOf(cluster: SimulatedCluster, signal: AbortSignal) {
    for (let known: unknown; !signal.aborted; await this.steps.changed(signal).catch(() => undefined)) {
      if (cluster.layout === known) continue;
      known = cluster.layout;
      yield { ...cluster.layout, cluster: cluster.name };
    }
  }

  private source(): EntrySource {
    const { from, acknowledged } = this;
    return {
      cluster: from.name,
      layouts: (signal) => this.layoutsOf(from, signal),
      read: (segmentId, after, { signal }) => this.read(segmentId, after, signal),
      // Without this method, each check would be a further slow read, which can also take the omission that is meant for a copy.
      holds: async (segmentId, evidence) => from.segments.get(segmentId)?.holds(evidence) ?? true,
      lastPosition: async (segmentId) => from.segments.get(segmentId)?.entries.at(-1)?.position,
      acknowledged: async (segmentId) => acknowledged.get(segmentId),
      acknowledge: async (segmentId, position) => void acknowledged.set(segmentId, position),
      backlog: async (segmentId) => this.unread(segmentId, acknowledged.get(segmentId)).length,
      release: async () => undefined,
    };
  }

  private unread(segmentId: number, after: SourcePosition | undefined): readonly Stored[] {
    const segment = this.from.segments.get(segmentId);
    return segment?.entries.slice(segment.countUpTo(after)).filter(({ messages }) => messages.length > 0) ?? [];
  }

  private async read(
    segmentId: number,
    after: SourcePosition | undefined,
    signal: AbortSignal,
  ): ReturnType<EntrySource['read']> {
    for (;;) {
      await this.steps.changed(signal);
      const unread = this.unread(segmentId, after);
      const entries = unread.slice(0, this.limit);
      const [first] = entries;
      const isWanted = ({ replicateTo }: Stored) => replicateTo.length === 0 || replicateTo.includes(this.to.name);
      for (const entry of entries) if (entry.isOriginal && !isWanted(entry)) this.omit(entry);
      // Replication begins at the first entry that the source has, so a loss needs an entry before it.
      if (first?.isOriginal && isWanted(first) && this.nextOmission !== undefined && after !== undefined) {
        const isLost = this.nextOmission === 'lost';
        this.nextOmission = undefined;
        this.omit(first);
        if (isLost) return { entries: [], ended: false, gap: { upTo: first.position, held: 'entries' } };
        this.refused.add(first);
      }
      const ended = entries.length === unread.length && this.from.layout.segments.get(segmentId)?.state !== 'active';
      if (ended || entries.length > 0) return { entries, ended };
    }
  }

  private omit({ messages }: Stored): void {
    for (const { name } of messages) this.to.omitted.add(name);
  }

  private remote(): RemoteTopic {
    const { to, watermarks } = this;
    const keyOf = (source: SegmentIdentity, segmentId: number) => `${producerKey(this.from.name, source)} ${segmentId}`;
    /** A segment begins with the lowest watermark of its parents. With less, the pruning of a parent looks like a restore. */
    const watermarkOf = (source: SegmentIdentity, segmentId: number): SourcePosition | undefined => {
      const parentIds = to.parentIds.get(segmentId) ?? [];
      return watermarks.get(keyOf(source, segmentId)) ?? lowestPosition(parentIds.map((id) => watermarkOf(source, id)));
    };
    const known = (source: SegmentIdentity, segmentId: number) => {
      const watermark = watermarkOf(source, segmentId);
      return watermark && { watermark };
    };
    return {
      cluster: to.name,
      maxEntryBytes: 1_000_000,
      supports: { dedup: 'window', failStop: false },
      layouts: (signal) => this.layoutsOf(to, signal),
      watermark: async (source, segmentId) =>
        to.segments.has(segmentId)
          ? { type: 'known', checksum: undefined, floors: undefined, last: undefined, ...known(source, segmentId) }
          : { type: 'pruned' },
      open: async (source, segmentId, onResult) => {
        const send = (send: Send) => {
          const result = this.store(source.segmentId, segmentId, send);
          if (result.type === 'stored') watermarks.set(keyOf(source, segmentId), send.position);
          queueMicrotask(() => onResult(result));
        };
        const producer = { send, barrier: unused, close: async () => undefined };
        return { type: 'opened', producer, ...known(source, segmentId) };
      },
      readBack: unused,
    };
  }

  private store(sourceId: number, segmentId: number, { position, buffers }: Send): SendResult {
    const source = this.from.segments.get(sourceId);
    const original = source?.entries[source.countUpTo({ ledgerId: position.ledgerId, entryId: position.entryId }) - 1];
    const segment =
      this.to.layout.segments.get(segmentId)?.state === 'active' ? this.to.segments.get(segmentId) : undefined;
    if (segment === undefined) return { type: 'sealed', reason: 'the segment is sealed' };
    if (original === undefined || this.refused.has(original)) return { type: 'rejected', reason: 'a fault' };
    const bytes = joinBuffers(buffers);
    const names = readEntry(bytes, {}).map(({ payload }) => Buffer.from(payload).toString());
    const messages = original.messages.filter(({ name }) => names.includes(name));
    this.to.receive(segment, { bytes, messages, isOriginal: false, replicateTo: original.replicateTo });
    return { type: 'stored' };
  }
}

function unused(): never {
  throw new Error('a remote with dedup windows is not read back');
}
