/**
 * Asks a remote without dedup state what it has: the runtime searches each segment for copies. This file keeps that search short.
 * It moves the checkpoints after which a search begins, and knows which segments need none. See invariants.ts.
 */
import { hasReached, later, type SourcePosition } from '../../../../modules/entry/index.js';
import type { Segment } from '../../../../modules/layout/index.js';
import type { Checkpoints } from '../cursor/cursor.js';
import type { Lane } from '../lanes/lane.js';
import type { RemoteTopicLayout } from '../remote-values.js';
import type { FollowedSegment, Recovery, SegmentEvent } from '../segment/segment-events.js';
import type { SegmentState } from '../segment/segment-state.js';
import { CheckpointTable } from './checkpoints.js';
import { completeCopies, type FoundCopy } from './found.js';
import { assertBefore, assertForward, assertSearched } from './invariants.js';
import { LaneCheckpoint } from './lane-checkpoint.js';
import type { LaneControl, Opened, Question, RemoteCopies, SearchEvent } from './remote-copies.js';

export class ReadBack implements RemoteCopies {
  readonly dropsRepeats = false;
  private readonly table: CheckpointTable;
  /** By remote segment, for each lane. These are ahead of the table until a cursor record is stored. */
  private readonly ofLanes = new Map<number, LaneCheckpoint>();
  /** True if lanes open at their first entry, and close when they are quiet. */
  private readonly mayRest: boolean;
  private layout: RemoteTopicLayout | undefined;
  /** The highest source entry that this process has sent, in whole or in part. */
  private highestSent: SourcePosition | undefined;
  /** The highest source entry that an earlier process may have sent. */
  private copiesUpTo: SourcePosition | undefined;
  /** The record that a successor would load. */
  private storedRecord: Checkpoints;
  /** The checkpoints of the latest record, which may not be stored yet. */
  private latest = new Map<number, SourcePosition>();

  constructor(
    private readonly state: SegmentState,
    private readonly lanes: LaneControl,
  ) {
    this.table = new CheckpointTable(state.start.record);
    this.storedRecord = state.start.record;
    this.mayRest = state.options.restMs !== undefined;
  }

  setLayout(layout: RemoteTopicLayout): void {
    for (const segmentId of this.table.setLayout(layout)) this.latest.delete(segmentId);
    this.layout = layout;
  }

  // The question and its answers.

  question(segmentId: number, opening?: Lane): Question {
    const search = this.knowsCopies(segmentId) ? { segmentId, knowsCopies: true as const } : { segmentId };
    if (opening === undefined) return { ...search, checkpoint: this.table.get(segmentId) };
    const own = this.of(opening);
    own.beginSearch();
    // A barrier in an empty topic would keep its first consumer from registering a schema.
    const isAhead = this.mayRest && opening.neededAtMs === undefined && own.at === undefined && !opening.wasOpen;
    return { ...search, ...(isAhead ? { unlessEmpty: true as const } : {}), checkpoint: own.at };
  }

  /**
   * True if a remote segment need not be searched. Remote segments outside the range of the source segment are always searched
   * at first, because the checkpoints are complete only within that range.
   */
  private knowsCopies(segmentId: number): boolean {
    if (this.table.isUnused(segmentId)) return true;
    if (!this.table.isComplete || this.layout?.segments.has(segmentId) !== true) return false;
    const lane = this.lanes.bySegment.get(segmentId);
    if (lane?.wasOpen) return lane.state === 'recovering' && !lane.hasUnknownOutcome;
    return this.table.get(segmentId) === undefined && this.isInRange(segmentId);
  }

  take(event: SearchEvent): void {
    switch (event.type) {
      case 'found':
        return this.found(event);
      case 'empty':
        return this.empty(event.laneId);
      case 'end':
        return this.endsAt(event);
      case 'searchLost':
        // Other lanes find a lost pin when they open. One that waits for the pin to leave a quota would wait forever.
        if (this.lanes.bySegment.get(event.segmentId)?.failure?.type === 'throttled') {
          this.state.stop('pinLost', event.reason);
        }
    }
  }

  /** Takes a piece of a search. Ignores it if nothing waits for that search any more. */
  private found({ segmentId, laneId, copies, lastPosition }: Extract<SegmentEvent, { type: 'found' }>): void {
    this.copiesUpTo = later(this.copiesUpTo, lastPosition);
    const lane = this.lanes.opening(laneId);
    if (lane !== undefined) this.addCopies(lane, copies);
    if (laneId === undefined && this.lanes.questions.isOpen(segmentId)) this.state.found.addCopies(copies, segmentId);
  }

  /** A copy does not name its source segment, so the checkpoint waits for the cursor at each one, also at those of others. */
  private addCopies(lane: Lane, copies: readonly FoundCopy[]): void {
    this.state.found.addCopies(copies, lane.segmentId);
    const own = this.of(lane);
    for (const { position, at } of copies) own.passLater(at, position);
  }

  opened(lane: Lane, { copies = [], end, lastPosition }: Opened): boolean {
    const { table, state } = this;
    const { segmentId } = lane;
    const own = this.of(lane);
    this.copiesUpTo = later(this.copiesUpTo, lastPosition);
    // Replan the queued sends, because the copies just read back may show that the remote already has some of their messages.
    for (const send of lane.takeAll()) state.replan(send);
    // A copy of a position after the end of the source segment comes from another source segment.
    const mayBeOwn = copies.filter(({ position }) => hasReached(lastPosition, position));
    this.addCopies(lane, mayBeOwn);
    lane.hasUnknownOutcome = false;
    if (end !== undefined && !own.searchedTo(end)) this.latest.delete(segmentId);
    own.settledTo(state.cursor.passed);
    this.use(lane);
    table.markSearched(segmentId);
    this.complete();
    // Store a lane's first checkpoint before sending, so that a restarted replicator knows where to search. If the lane has no
    // checkpoint yet, that replicator searches the whole remote segment, and sending can start.
    const isNamed = this.mayRest ? lane.wasOpen : table.get(segmentId) !== undefined;
    if (isNamed || own.at === undefined) return true;
    lane.awaitCheckpoint();
    own.awaited = own.at;
    state.cursor.writeSoon();
    return false;
  }

  answered(segmentId: number, answer: Recovery): void {
    const wasNeverUsed = this.knowsCopies(segmentId) && this.lanes.bySegment.get(segmentId)?.wasOpen !== true;
    this.lanes.forget(segmentId);
    this.table.markSearched(segmentId);
    if (answer.type !== 'copies') return;
    const { copies, end, lastPosition } = answer;
    this.copiesUpTo = later(this.copiesUpTo, lastPosition);
    this.state.found.addCopies(completeCopies(copies), segmentId);
    if (end === undefined) return;
    this.table.setEnd(segmentId, { at: end, until: wasNeverUsed ? undefined : lastPosition });
    this.moveCheckpoints();
  }

  // The checkpoints.

  added({ segmentId }: Lane): void {
    const at = this.table.isUnused(segmentId) ? undefined : this.table.get(segmentId);
    this.ofLanes.set(segmentId, new LaneCheckpoint(at));
  }

  ended(segmentId: number): void {
    this.keep(segmentId);
    this.ofLanes.delete(segmentId);
    this.table.markUsed(segmentId);
  }

  sent(lane: Lane, position: SourcePosition): void {
    const own = this.of(lane);
    if (own.lastSent === undefined && this.isInRange(lane.segmentId)) assertSearched(this.storedRecord, lane.segmentId);
    own.lastSent = position;
    this.highestSent = later(this.highestSent, position);
  }

  stored(lane: Lane, position: SourcePosition, at: SourcePosition): void {
    this.of(lane).stored(at, position);
  }

  settledTo(position: SourcePosition): void {
    this.moveCheckpoints();
    if (this.copiesUpTo === undefined || !hasReached(position, this.copiesUpTo)) return;
    // Every entry that an earlier process may have sent is now settled, so its copies are not needed any more.
    this.state.found.forgetCopies();
    this.copiesUpTo = undefined;
  }

  private moveCheckpoints(): void {
    const { passed } = this.state.cursor;
    for (const own of this.ofLanes.values()) own.settledTo(passed);
    this.table.takeEnds(passed, this.reachEnd);
  }

  private readonly reachEnd = (segmentId: number, end: SourcePosition): void => {
    const lane = this.lanes.bySegment.get(segmentId);
    if (lane === undefined) this.table.advance(segmentId, end);
    else if (lane.state === 'open' || lane.state === 'failed') this.of(lane).advanceTo(end);
    this.state.cursor.writeSoon();
  };

  /** Returns the active remote segments whose checkpoints the event `end` can advance now. */
  followed(): readonly FollowedSegment[] {
    const { table, state } = this;
    return (this.layout?.active ?? []).flatMap(({ segmentId }) => {
      const lane = this.lanes.bySegment.get(segmentId);
      const checkpoint = this.ofLanes.get(segmentId)?.at ?? table.get(segmentId);
      const mustSearch = lane?.state !== 'open' && !table.isUnused(segmentId);
      const cannotOpen = lane?.failure !== undefined || (state.isPaused && checkpoint !== undefined);
      return !mustSearch || (this.mayRest && cannotOpen) ? [{ segmentId, checkpoint, mustSearch }] : [];
    });
  }

  private endsAt({ segmentId, at: end, until, isSearched }: Extract<SegmentEvent, { type: 'end' }>): void {
    const { table, state } = this;
    const lane = this.lanes.bySegment.get(segmentId);
    if (table.isUnused(segmentId)) {
      // The answer can be older than a checkpoint that was dropped meanwhile.
      if (hasReached(end, this.latest.get(segmentId))) table.advance(segmentId, end);
      return state.cursor.writeSoon();
    }
    if (isSearched) {
      // The pin may be what fills the quota, and then the copies would never be settled.
      if (lane?.failure?.type === 'throttled') table.letPinPass(segmentId, end);
      state.cursor.writeSoon();
    } else if (lane?.state !== 'open') return;
    else if (this.mayRest) {
      // The lane knows all copies in its segment, so the end does not have to wait for entries that are not sent yet.
      const own = this.of(lane);
      own.passLater(end, own.lastSent);
      own.settledTo(state.cursor.passed);
      return state.cursor.writeSoon();
    }
    // Keep a pending checkpoint update while entries are unsettled. If newer updates kept replacing it, none would ever apply.
    const isReplaceable = !table.hasEnd(segmentId) || state.window.size === 0;
    if (isReplaceable) table.setEnd(segmentId, { at: end, until });
    this.moveCheckpoints();
  }

  current(): Checkpoints {
    const places = this.table.current((segmentId) => this.ofLanes.get(segmentId)?.at);
    const readBack = this.isClear ? 'nothing' : 'checkpoints';
    const record: Checkpoints = this.table.isComplete ? { ...places, readBack } : places;
    assertForward(this.latest, record);
    for (const [segmentId, own] of this.ofLanes) {
      assertBefore(record, segmentId, own.unsettledCopy(this.state.cursor.passed));
      const isSending = this.state.phase === 'running' && own.lastSent !== undefined;
      if (isSending && this.isInRange(segmentId)) assertSearched(record, segmentId);
    }
    this.latest = new Map(record.checkpoints);
    return record;
  }

  /** Starts the lanes that were waiting for this record. */
  written(record: Checkpoints): void {
    this.storedRecord = record;
    for (const [segmentId, at] of record.checkpoints) {
      const lane = this.lanes.bySegment.get(segmentId);
      this.keep(segmentId);
      const isStored = record.readBack !== 'nothing' && hasReached(at, this.ofLanes.get(segmentId)?.awaited);
      if (lane?.state === 'naming' && isStored) this.lanes.begin(lane);
    }
    this.complete();
  }

  private complete(): void {
    if (this.table.isComplete || this.layout === undefined) return;
    const touched = [...this.layout.segments.values()].filter((segment) => this.state.touchesSource(segment));
    if (touched.some(({ segmentId, state }) => state === 'sealed' && !this.lanes.questions.isAnswered(segmentId)))
      return;
    this.table.complete(touched);
  }

  /** Takes the checkpoint of a lane into the table. */
  private keep(segmentId: number): void {
    const at = this.ofLanes.get(segmentId)?.at;
    if (at !== undefined) this.table.advance(segmentId, at);
  }

  // The segments that need no lane and no search.

  get isClear(): boolean {
    const { phase } = this.state;
    if (phase === 'stopping') return this.hasNoUnsettledCopies;
    if (!this.mayRest || phase !== 'running') return false;
    for (const segmentId of this.ofLanes.keys()) if (!this.table.isUnused(segmentId)) return false;
    return this.hasNoUnsettledCopies;
  }

  /** True if no entry after the cursor has a copy on the remote, or can get one from a send that has left a process. */
  private get hasNoUnsettledCopies(): boolean {
    const { cursor, found } = this.state;
    return this.table.knowsEarlierCopies && !found.hasCopies && hasReached(cursor.settled, this.highestSent);
  }

  findUnused(): void {
    if (this.mayRest) for (const segment of this.layout?.segments.values() ?? []) this.noteIfUnused(segment);
  }

  /** A remote segment without copies needs no lane until an entry goes there. If it is sealed, it needs no question either. */
  private noteIfUnused({ segmentId, state }: Segment): void {
    const { table, lanes } = this;
    if (lanes.bySegment.has(segmentId) || lanes.questions.isAnswered(segmentId) || !this.knowsCopies(segmentId)) return;
    table.markUnused(segmentId);
    if (state === 'active' || lanes.questions.isOpen(segmentId)) return;
    if (table.drop(segmentId)) this.state.cursor.writeSoon();
    lanes.forget(segmentId);
  }

  /** An open lane locks out earlier processes, and has a checkpoint, without which the pin could not advance. */
  openAhead(): void {
    const hasSealed = this.layout?.segments.size !== this.layout?.active.length;
    for (const segment of this.layout?.active ?? []) {
      if (!this.state.touchesSource(segment)) continue;
      if (!this.table.isUnused(segment.segmentId)) this.lanes.open(segment);
      // Checking the gate searches the sealed segments to which an earlier process may have sent.
      else if (hasSealed) this.lanes.isGateOpen(segment);
    }
  }

  /** Takes the answer that a lane's remote segment has no entry. Every process writes a barrier before it sends, so none has sent. */
  private empty(laneId: number): void {
    const lane = this.lanes.opening(laneId);
    if (lane === undefined) return;
    this.rest(lane, false);
    this.complete();
  }

  closeQuiet(): number | undefined {
    const { phase, options, cursor, nowMs } = this.state;
    if (options.restMs === undefined || phase !== 'running') return undefined;
    let next: number | undefined;
    for (const lane of this.lanes.bySegment.values()) {
      if (lane.state !== 'open' || !lane.isIdle || !this.of(lane).isSettled(cursor.settled)) continue;
      const atMs = (lane.neededAtMs ?? Number.NEGATIVE_INFINITY) + options.restMs;
      if (atMs > nowMs) next = Math.min(next ?? atMs, atMs);
      else this.rest(lane, true);
    }
    return next;
  }

  private rest(lane: Lane, hasProducer: boolean): void {
    this.lanes.remove(lane, hasProducer);
    this.keep(lane.segmentId);
    this.ofLanes.delete(lane.segmentId);
    this.table.markUnused(lane.segmentId);
    this.state.needsAnotherRun = true;
  }

  private use(lane: Lane): void {
    const { isClear } = this;
    if (!this.table.markUsed(lane.segmentId)) return;
    const followed = later(this.table.get(lane.segmentId), this.of(lane).dropped);
    if (followed !== undefined) this.of(lane).advanceTo(followed);
    if (!isClear) return;
    for (const [segmentId, own] of this.ofLanes) own.dropped = later(own.dropped, this.table.get(segmentId));
    this.table.dropUnused();
  }

  private isInRange(segmentId: number): boolean {
    const segment = this.layout?.segments.get(segmentId);
    return segment !== undefined && this.state.touchesSource(segment);
  }

  private of({ segmentId }: Lane): LaneCheckpoint {
    const own = this.ofLanes.get(segmentId);
    if (own === undefined) throw new Error(`the lane to remote segment ${segmentId} has no checkpoint`);
    return own;
  }
}
