/** Keeps the checkpoints of one source segment, and knows which remote segments need a search. See invariants.ts. */

import { comparePositions, hasReached, type SourcePosition } from '../../../../modules/entry/index.js';
import type { Segment } from '../../../../modules/layout/index.js';
import { createdAtMsOf } from '../../../../modules/layout/index.js';
import { type Checkpoints, checkpointOf } from '../cursor/cursor.js';
import type { CursorRecord } from '../cursor/cursor-record.js';
import type { RemoteTopicLayout } from '../remote-values.js';

/** A position in a remote segment that can become its checkpoint once the cursor has reached `until`; at once without it. */
export interface Candidate {
  readonly at: SourcePosition;
  readonly until: SourcePosition | undefined;
}

export class CheckpointTable {
  /** True if invariant 3 holds for all remote segments in the range of the source segment. */
  isComplete: boolean;
  private readonly positions: Map<number, SourcePosition>;
  /** By remote segment: its end, which waits to become the checkpoint. */
  private readonly ends = new Map<number, Candidate>();
  /** The remote segments in which this process knows all copies of earlier processes. */
  private readonly searched = new Set<number>();
  private readonly unused = new Set<number>();
  /** By remote segment: the position up to which the pin may pass the checkpoint, see `CursorRecord.searchedTo`. */
  private readonly searchedTo = new Map<number, SourcePosition>();
  private layout: RemoteTopicLayout | undefined;

  constructor(private readonly record: CursorRecord) {
    this.positions = new Map(record.checkpoints);
    this.isComplete = record.readBack !== undefined;
  }

  get(segmentId: number): SourcePosition | undefined {
    return this.positions.get(segmentId);
  }

  /**
   * Discards the checkpoints of remote segments that were deleted and created again. The layout can also be an outdated one, if a
   * backup has brought back the record together with the deleted topic. So the remaining checkpoints do not count as complete.
   * Returns the ids of those segments.
   */
  setLayout(layout: RemoteTopicLayout): readonly number[] {
    const discarded: number[] = [];
    const before = this.layout;
    this.layout = layout;
    for (const id of this.record.checkpoints.keys()) {
      if (before?.segments.has(id) === true) continue;
      const segment = layout.segments.get(id);
      const isReplaced = segment
        ? checkpointOf(segment, this.record) === undefined
        : this.isPruned(id) && layout.active.every(({ segmentId }) => segmentId < id);
      if (isReplaced && this.positions.delete(id)) discarded.push(id);
    }
    if (discarded.length > 0) this.isComplete = false;
    return discarded;
  }

  advance(segmentId: number, to: SourcePosition): void {
    const from = this.positions.get(segmentId);
    if (from === undefined || comparePositions(to, from) > 0) this.positions.set(segmentId, to);
  }

  markSearched(segmentId: number): void {
    this.searched.add(segmentId);
  }

  isUnused(segmentId: number): boolean {
    return this.unused.has(segmentId);
  }

  markUnused(segmentId: number): void {
    this.searched.add(segmentId);
    this.unused.add(segmentId);
    this.searchedTo.delete(segmentId);
  }

  /** Returns true if the segment was unused until now. */
  markUsed(segmentId: number): boolean {
    return this.unused.delete(segmentId);
  }

  /** Removes the checkpoint of an unused segment. Returns true if it had one. */
  drop(segmentId: number): boolean {
    return this.positions.delete(segmentId);
  }

  /** Call this if the pin may have been released. The remote may then have deleted the entries after these checkpoints. */
  dropUnused(): void {
    for (const segmentId of this.unused) this.positions.delete(segmentId);
  }

  letPinPass(segmentId: number, to: SourcePosition): void {
    this.searchedTo.set(segmentId, to);
  }

  /** True if this process has searched every remote segment to which an earlier process can have sent. */
  get knowsEarlierCopies(): boolean {
    if (!this.isComplete || this.layout === undefined) return false;
    return [...this.record.checkpoints.keys()].every((id) => this.searched.has(id) || this.isPruned(id));
  }

  /**
   * Makes the checkpoints complete if each of the given segments is searched, and has a checkpoint or no copies. A record
   * without `firstNewSegmentId` comes from a host that does not keep invariant 3.
   */
  complete(segments: readonly Segment[]): void {
    if (this.isComplete || this.record.firstNewSegmentId === undefined) return;
    this.isComplete = segments.every(({ segmentId, state }) => {
      const hasNoCopies = this.unused.has(segmentId) || (state === 'sealed' && !this.ends.has(segmentId));
      return this.searched.has(segmentId) && (this.positions.has(segmentId) || hasNoCopies);
    });
  }

  hasEnd(segmentId: number): boolean {
    return this.ends.has(segmentId);
  }

  setEnd(segmentId: number, end: Candidate): void {
    this.ends.set(segmentId, end);
  }

  /** Removes the ends that the cursor has reached, and passes each to `take`. */
  takeEnds(settled: SourcePosition | undefined, take: (segmentId: number, at: SourcePosition) => void): void {
    for (const [segmentId, { at, until }] of this.ends) {
      if (!hasReached(settled, until)) continue;
      this.ends.delete(segmentId);
      take(segmentId, at);
    }
  }

  /** Returns the checkpoints for a cursor record. `ofLane` gives those that are not persisted yet. */
  current(ofLane: (segmentId: number) => SourcePosition | undefined): Checkpoints {
    const checkpoints = new Map<number, SourcePosition>();
    const searchedTo = new Map<number, SourcePosition>();
    const remoteCreatedAtMs: Record<number, number> = {};
    for (const segment of this.layout?.segments.values() ?? []) {
      const { segmentId } = segment;
      const at = ofLane(segmentId) ?? this.positions.get(segmentId);
      const passed = this.searchedTo.get(segmentId);
      if (passed !== undefined && !hasReached(at, passed)) searchedTo.set(segmentId, passed);
      if (at !== undefined) checkpoints.set(segmentId, at);
      if ((at ?? passed) !== undefined) remoteCreatedAtMs[segmentId] = createdAtMsOf(segment);
    }
    // An earlier process may have known a newer remote layout. Its checkpoints stay, because they show where it has sent.
    for (const [segmentId, at] of this.record.checkpoints) {
      if (this.layout?.segments.has(segmentId) === true || this.isPruned(segmentId)) continue;
      checkpoints.set(segmentId, at);
      const createdAtMs = this.record.remoteCreatedAtMs?.[segmentId];
      if (createdAtMs !== undefined) remoteCreatedAtMs[segmentId] = createdAtMs;
    }
    return {
      checkpoints,
      ...(searchedTo.size === 0 ? {} : { searchedTo }),
      ...(Object.keys(remoteCreatedAtMs).length === 0 ? {} : { remoteCreatedAtMs }),
    };
  }

  /** True if the remote has deleted the segment: it is not in the layout, and is older than a segment that is. */
  private isPruned(segmentId: number): boolean {
    if (this.layout === undefined || this.layout.segments.has(segmentId)) return false;
    const createdAtMs = this.record.remoteCreatedAtMs?.[segmentId] ?? Number.POSITIVE_INFINITY;
    return this.layout.active.some((other) => other.segmentId > segmentId || createdAtMsOf(other) > createdAtMs);
  }
}
