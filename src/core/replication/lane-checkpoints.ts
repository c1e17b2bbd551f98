/** Moves the checkpoints of a source segment as its lanes store copies, and tells which remote segments need a search. */
import type { SourcePosition } from '../entry/index.js';
import { CheckpointTable } from './checkpoints.js';
import { type Checkpoints, hasReached } from './cursor.js';
import type { Lane } from './lane.js';
import type { Recoveries } from './recoveries.js';
import type { RemoteTopicLayout } from './remote-values.js';
import type { FollowedSegment, SegmentEvent } from './segment-events.js';
import { later, type SegmentState } from './segment-state.js';

export class LaneCheckpoints {
  readonly table: CheckpointTable;
  private layout: RemoteTopicLayout | undefined;
  /** The highest source entry that this process has sent, in whole or in part. */
  private highestSent: SourcePosition | undefined;

  constructor(
    private readonly state: SegmentState,
    private readonly lanes: ReadonlyMap<number, Lane>,
    private readonly recoveries: Pick<Recoveries, 'isDone'>,
  ) {
    this.table = new CheckpointTable(state.start.record);
  }

  setLayout(layout: RemoteTopicLayout): void {
    this.table.setLayout(layout);
    this.layout = layout;
  }

  sent(position: SourcePosition): void {
    this.highestSent = later(this.highestSent, position);
  }

  use(lane: Lane): void {
    const { isClear } = this;
    if (!this.table.markUsed(lane.segmentId)) return;
    const followed = this.table.get(lane.segmentId);
    if (followed !== undefined) lane.advanceTo(followed);
    if (isClear) this.table.dropUnused();
  }

  complete(): void {
    if (this.table.isComplete || this.layout === undefined) return;
    const touched = [...this.layout.segments.values()].filter((segment) => this.state.touchesSource(segment));
    if (touched.some(({ segmentId, state }) => state === 'sealed' && !this.recoveries.isDone(segmentId))) return;
    this.table.complete(touched);
  }

  /** True if a successor has nothing to read back, and this process sends nothing before it has stored the opposite. */
  get isClear(): boolean {
    const { phase, mayRest } = this.state;
    if (phase === 'stopping') return this.hasNoUnsettledCopies;
    if (!mayRest || phase !== 'running') return false;
    for (const segmentId of this.lanes.keys()) if (!this.table.isUnused(segmentId)) return false;
    return this.hasNoUnsettledCopies;
  }

  /** True if no entry after the cursor has a copy on the remote, or can get one from a send that has left a process. */
  private get hasNoUnsettledCopies(): boolean {
    const { cursor, found } = this.state;
    return this.table.knowsEarlierCopies && !found.hasCopies && hasReached(cursor.settled, this.highestSent);
  }

  /**
   * True if a remote segment need not be searched. Remote segments outside the range of the source segment are always searched
   * at first, because the checkpoints are complete only within that range.
   */
  knowsCopies(segmentId: number): boolean {
    if (this.table.isUnused(segmentId)) return true;
    const segment = this.layout?.segments.get(segmentId);
    if (!this.table.isComplete || segment === undefined) return false;
    const lane = this.lanes.get(segmentId);
    if (lane?.wasOpen) return lane.state === 'recovering' && !lane.hasUnknownOutcome;
    return this.table.get(segmentId) === undefined && this.state.touchesSource(segment);
  }

  searchOf(segmentId: number): { readonly segmentId: number; readonly knowsCopies?: true } {
    return this.knowsCopies(segmentId) ? { segmentId, knowsCopies: true } : { segmentId };
  }

  /** Advances the checkpoints of the remote segments. Call this after the cursor has moved. */
  settledTo(position: SourcePosition | undefined): void {
    for (const lane of this.lanes.values()) lane.settledTo(position);
    this.table.takeEnds(position, this.reachEnd);
  }

  private readonly reachEnd = (segmentId: number, end: SourcePosition): void => {
    const lane = this.lanes.get(segmentId);
    if (lane === undefined) this.table.advance(segmentId, end);
    else if (lane.state === 'open' || lane.state === 'failed') lane.advanceTo(end);
    this.state.cursor.writeSoon();
  };

  followed(): readonly FollowedSegment[] {
    const { table, state } = this;
    return (this.layout?.active ?? []).flatMap(({ segmentId }) => {
      const lane = this.lanes.get(segmentId);
      const checkpoint = lane?.checkpoint ?? table.get(segmentId);
      const mustSearch = lane?.state !== 'open' && !table.isUnused(segmentId);
      const cannotOpen = lane?.failure !== undefined || (state.isPaused && checkpoint !== undefined);
      return !mustSearch || (state.mayRest && cannotOpen) ? [{ segmentId, checkpoint, mustSearch }] : [];
    });
  }

  endsAt({ segmentId, at: end, until, isSearched }: Extract<SegmentEvent, { type: 'end' }>): void {
    const { table, state } = this;
    const lane = this.lanes.get(segmentId);
    if (table.isUnused(segmentId)) {
      table.advance(segmentId, end);
      return state.cursor.writeSoon();
    }
    if (isSearched) {
      // The pin may be what fills the quota, and then the copies would never be settled.
      if (lane?.failure?.type === 'throttled') table.letPinPass(segmentId, end);
      state.cursor.writeSoon();
    } else if (lane?.state !== 'open') return;
    else if (state.mayRest) {
      // The lane knows all copies in its segment, so the end does not have to wait for entries that are not sent yet.
      lane.storedAt(lane.lastSent, end);
      lane.settledTo(state.cursor.settled);
      return state.cursor.writeSoon();
    }
    // Keep a pending checkpoint update while entries are unsettled. If newer updates kept replacing it, none would ever apply.
    const isReplaceable = !this.table.hasEnd(segmentId) || this.state.window.size === 0;
    if (isReplaceable) this.table.setEnd(segmentId, { at: end, until });
    this.settledTo(this.state.cursor.settled);
  }

  current(): Checkpoints {
    const current = this.table.current((segmentId) => this.lanes.get(segmentId)?.checkpoint);
    if (!this.table.isComplete) return current;
    return { ...current, readBack: this.isClear ? 'nothing' : 'checkpoints' };
  }
}
