/** Sends events to a segment replicator, and checks invariants on the effects that the replicator returns. */
import { expect } from 'vitest';
import type { SourcePosition } from '../../../../src/modules/entry/index.js';
import { overlaps } from '../../../../src/modules/ring/index.js';
import {
  type LaneReport,
  type SegmentEffect,
  type SegmentEvent,
  SegmentReplicator,
  type SegmentReplicatorStart,
} from '../../../../src/supervisor/core/replication/index.js';
import type { CursorRecord, RemoteTopicLayout } from '../../../../src/supervisor/ports/index.js';
import { Accounts, isAfter } from './segment-accounts.js';

type Effect<Type extends SegmentEffect['type']> = Extract<SegmentEffect, { type: Type }>;
type Told<Type extends SegmentEvent['type']> = Extract<SegmentEvent, { type: Type }>;

/** A producer on a remote segment, tracked from the request to open it until it is closed. */
interface Wire {
  readonly segmentId: number;
  isOpen: boolean;
  /** Sends that have no result yet. */
  readonly out: SourcePosition[];
  /** The source position of this producer's most recent send. */
  last: SourcePosition | undefined;
}

/** Guarantees that a test makes about its generated input. Each one enables additional checks of the replicator. */
export interface Trust {
  /** True if the test changes the remote's layout only in valid steps. Send order and progress are verified only then. */
  readonly isSteady: boolean;
  /** True if the test generates no entries that the replicator would skip, so that every settled entry must have been sent. */
  readonly isPlain: boolean;
}

export class Witness {
  readonly machine: SegmentReplicator;
  open: SegmentEffect[] = [];
  asked: SegmentEffect[] = [];
  /** All events and effects in order, for error messages. */
  readonly story: (SegmentEvent | SegmentEffect)[] = [];
  nowMs = 1_700_000_000_000;
  private readonly accounts: Accounts;
  private layout: RemoteTopicLayout | undefined;
  private lastReadId = 0;
  private readOut: number | undefined;
  private lastRead: SourcePosition | undefined;
  private writeOut: CursorRecord | undefined;
  private written: CursorRecord;
  private settled: SourcePosition | undefined;
  private acknowledged: SourcePosition | undefined;
  private lastLaneId = 0;
  private readonly wires = new Map<number, Wire>();
  private readonly recovering = new Set<number>();
  private readonly translating = new Set<string>();
  private grant: 'none' | 'asked' | 'held' = 'none';
  private hasTimer = false;
  private isPastEnd = false;

  constructor(
    private readonly start: SegmentReplicatorStart,
    private readonly trust: Trust,
  ) {
    this.machine = new SegmentReplicator(start);
    this.accounts = new Accounts(start.record);
    this.written = start.record;
    this.settled = start.record.settled;
  }

  tell(event: SegmentEvent): void {
    this.story.push(event);
    this.note(event);
    const answered = this.open.findIndex((effect) => isAnswer(event, effect));
    if (answered >= 0) this.open.splice(answered, 1);
    for (const effect of this.machine.step(event, this.nowMs)) {
      this.story.push(effect);
      expect(this.isPastEnd, 'nothing follows the end').toBe(false);
      this.judge(effect);
      this.asked = [...this.asked, effect].slice(-12);
      this.open.push(effect);
      if (effect.type === 'close') this.open = this.open.filter((other) => !isOfLane(other, effect.laneId));
    }
    this.judgeReport();
  }

  private note(event: SegmentEvent): void {
    this.accounts.note(event);
    switch (event.type) {
      case 'layout':
        this.layout = event.layout;
        return;
      case 'read':
      case 'readFailed':
        return this.noteRead(event);
      case 'opened':
      case 'openFailed':
        return this.noteOpening(event);
      case 'result':
        return this.accounts.answered(this.wires.get(event.laneId)?.out.shift(), event.result);
      case 'recovered':
        this.recovering.delete(event.segmentId);
        return;
      case 'translated':
        this.translating.delete(event.version);
        return;
      case 'granted':
        this.grant = 'held';
        return;
      case 'written':
        this.written = this.writeOut ?? this.written;
        this.writeOut = undefined;
        return;
      case 'writeFailed':
        this.writeOut = undefined;
        return;
      case 'wake':
        this.hasTimer = false;
    }
  }

  private noteRead(event: Told<'read' | 'readFailed'>): void {
    if (this.readOut !== event.readId) return;
    this.readOut = undefined;
    if (event.type === 'readFailed') return;
    this.accounts.read(event.entries);
    const last = event.entries.at(-1)?.position;
    if (isAfter(last, this.lastRead)) this.lastRead = last;
  }

  private noteOpening({ type, laneId }: Told<'opened' | 'openFailed'>): void {
    const wire = this.wires.get(laneId);
    if (wire === undefined || wire.isOpen) return;
    if (type === 'opened') wire.isOpen = true;
    else this.wires.delete(laneId);
  }

  private judge(effect: SegmentEffect): void {
    switch (effect.type) {
      case 'read':
        return this.judgeRead(effect);
      case 'open':
        return this.judgeOpen(effect);
      case 'close':
        return this.judgeClose(effect);
      case 'send':
        return this.judgeSend(effect);
      case 'recover':
        if (this.trust.isSteady) expect(this.recovering.has(effect.segmentId), 'one question at a time').toBe(false);
        this.recovering.add(effect.segmentId);
        return;
      case 'acquire':
        expect(this.grant, 'one place in the line').toBe('none');
        this.grant = 'asked';
        return;
      case 'release':
        expect(this.grant).not.toBe('none');
        this.grant = 'none';
        return;
      case 'write':
        return this.judgeWrite(effect.record);
      case 'acknowledge':
        return this.judgeAcknowledge(effect.position);
      case 'translate':
        expect(this.translating.has(effect.version), 'one question at a time').toBe(false);
        this.translating.add(effect.version);
        return;
      case 'wake':
        this.hasTimer = true;
        return;
      case 'notice':
        return this.accounts.noticed(effect.notice);
      case 'drained':
        expect(this.written.drained, 'the end is durable').toBe(true);
        this.isPastEnd = true;
        return;
      case 'stopped':
        this.isPastEnd = true;
    }
  }

  private judgeRead({ readId, after, maxEntries, maxBytes }: Effect<'read'>): void {
    expect(readId).toBeGreaterThan(this.lastReadId);
    this.lastReadId = readId;
    if (this.readOut !== undefined) expect(isAfter(this.lastRead, after), 'one read at a time').toBe(true);
    this.readOut = readId;
    expect(Math.min(maxEntries, maxBytes)).toBeGreaterThan(0);
  }

  private judgeOpen({ laneId, segmentId }: Effect<'open'>): void {
    expect(laneId).toBeGreaterThan(this.lastLaneId);
    this.lastLaneId = laneId;
    if (this.trust.isSteady) this.judgePlace(segmentId);
    this.wires.set(laneId, { segmentId, isOpen: false, out: [], last: undefined });
  }

  /** Checks that a producer may be opened on a remote segment without breaking message order. See R12 (order). */
  private judgePlace(segmentId: number): void {
    const { layout, wires, recovering } = this;
    const segment = layout?.segments.get(segmentId);
    expect(segment?.state).toBe('active');
    if (segment === undefined) return;
    const others = [...wires.values()].map((wire) => wire.segmentId);
    expect(others).not.toContain(segmentId);
    const unknown = [...others, ...recovering].filter((id) => {
      const other = layout?.segments.get(id);
      return other?.state === 'sealed' && overlaps(other.range, segment.range);
    });
    expect(unknown, 'a segment is opened before its predecessors are known').toEqual([]);
  }

  private judgeClose({ laneId }: Effect<'close'>): void {
    expect(this.wires.has(laneId), 'only open producers are closed').toBe(true);
    this.wires.delete(laneId);
  }

  /** Checks that each send uses an open producer and follows that producer's previous send. See R12b (previous send). */
  private judgeSend({ laneId, send: { position, previous } }: Effect<'send'>): void {
    const wire = this.wires.get(laneId);
    expect(wire?.isOpen, 'on an open lane').toBe(true);
    if (wire === undefined) return;
    if (previous !== undefined) {
      expect(previous).toEqual(wire.last);
      expect(isAfter(position, previous)).toBe(true);
    }
    wire.last = position;
    wire.out.push(position);
    if (!this.start.supports.failStop) expect(wire.out.length).toBe(1);
  }

  private judgeWrite(record: CursorRecord): void {
    expect(this.writeOut, 'one write at a time').toBeUndefined();
    this.writeOut = record;
    const { session, settled, skipped } = record;
    expect(session).toBe(this.start.record.session);
    expect(isAfter(this.settled, settled), 'the cursor goes back').toBe(false);
    this.settled = settled;
    expect(skipped.every((at, i) => i === 0 || isAfter(at, skipped[i - 1]))).toBe(true);
    if (this.trust.isPlain)
      expect(this.accounts.ahead(settled, this.wires.values()), 'the cursor is ahead').toEqual([]);
  }

  private judgeAcknowledge(position: SourcePosition): void {
    expect(position, 'only written positions are acknowledged').toEqual(this.written.settled);
    expect(isAfter(this.acknowledged, position), 'the acknowledged position goes back').toBe(false);
    this.acknowledged = position;
  }

  private judgeReport(): void {
    const { machine } = this;
    const { state, waitingFor, unsettledEntries, unsettledBytes, spanEntries, settled, lanes } = machine.report();
    expect(machine.isAtRest).toBe(state === 'drained' || state === 'stopped');
    expect(machine.isDrained).toBe(state === 'drained');
    expect(Math.min(unsettledEntries, unsettledBytes, spanEntries - unsettledEntries)).toBeGreaterThanOrEqual(0);
    expect(isAfter(this.settled, settled), 'only settled positions are written').toBe(false);
    if (!machine.isAtRest) expect(this.grant, 'a grant is used or released at once').not.toBe('held');
    if (state === 'running' && this.trust.isSteady && waitingFor.for !== 'operator') {
      expect(this.isAwaited(lanes), `nothing can end the wait ${JSON.stringify(waitingFor)}`).toBe(true);
    }
  }

  /** True if the replicator is not stuck: a pending response, timer or layout update will wake it. */
  private isAwaited(lanes: readonly LaneReport[]): boolean {
    const { readOut, writeOut, recovering, translating, wires, layout } = this;
    if (readOut !== undefined || writeOut !== undefined || this.grant === 'asked' || this.hasTimer) return true;
    if (recovering.size + translating.size > 0 || layout === undefined) return true;
    if ([...wires.values()].some(({ isOpen, out }) => !isOpen || out.length > 0)) return true;
    // True if the remote has reported a segment as sealed, but the replicator has not received the new layout yet.
    return lanes.some((lane) => lane.state === 'closing' && layout.segments.get(lane.segmentId)?.state === 'active');
  }
}

function isOfLane(effect: SegmentEffect, laneId: number): boolean {
  return (effect.type === 'open' || effect.type === 'send' || effect.type === 'close') && effect.laneId === laneId;
}

function isAnswer(event: SegmentEvent, effect: SegmentEffect): boolean {
  switch (effect.type) {
    case 'read':
      return (event.type === 'read' || event.type === 'readFailed') && event.readId === effect.readId;
    case 'open':
      return (event.type === 'opened' || event.type === 'openFailed') && event.laneId === effect.laneId;
    case 'send':
      return event.type === 'result' && event.laneId === effect.laneId;
    case 'recover':
      return event.type === 'recovered' && event.segmentId === effect.segmentId;
    case 'acquire':
      return event.type === 'granted';
    case 'write':
      return event.type === 'written' || event.type === 'writeFailed';
    case 'translate':
      return event.type === 'translated' && event.version === effect.version;
    default:
      return false;
  }
}
