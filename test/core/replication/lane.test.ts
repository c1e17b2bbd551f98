import { describe, expect, it } from 'vitest';
import type { SourcePosition } from '../../../src/core/entry/index.js';
import type { LaneSend } from '../../../src/core/replication/entry-record.js';
import { EntryWindow } from '../../../src/core/replication/entry-window.js';
import { Lane } from '../../../src/core/replication/lane.js';
import { FULL_RANGE } from '../../../src/core/ring/index.js';

const at = (entryId: number): SourcePosition => ({ ledgerId: 7n, entryId: BigInt(entryId) });
const copy = (id: number, place: number) => ({ position: at(id), at: there(place), publishTimeMs: 0 });
/** Builds a position in the remote segment from an entry id. */
const there = (entryId: number): SourcePosition => ({ ledgerId: 1n, entryId: BigInt(entryId) });
const laneFrom = (checkpoint?: SourcePosition) => new Lane(3, FULL_RANGE, checkpoint);

function sendOf(entryId: number): LaneSend {
  const position = at(entryId);
  return {
    record: new EntryWindow().add(position, new Uint8Array()),
    rectangle: undefined,
    send: {
      position,
      previous: undefined,
      lowestHash: undefined,
      buffers: { head: new Uint8Array(), payload: new Uint8Array() },
    },
  };
}

function laneWith(inFlight: readonly number[], queued: readonly number[]): Lane {
  const lane = laneFrom();
  for (const id of [...inFlight, ...queued]) lane.enqueue(sendOf(id));
  for (const _ of inFlight) lane.inFlight.push(lane.queue.shift() ?? expect.fail('an empty queue'));
  return lane;
}

const idsOf = (sends: readonly LaneSend[]) => sends.map(({ send }) => Number(send.position.entryId));

describe('the send queue to one remote segment', () => {
  it('a send queue refuses a send whose position is not after the last one, and the error names both positions (R12 order)', () => {
    const lane = laneWith([], [2, 4]);
    for (const id of [3, 4])
      expect(() => lane.enqueue(sendOf(id))).toThrow(new RegExp(`^a send at .*"${id}n".*"4n".* segment 3$`));
    expect(idsOf(lane.takeAll())).toEqual([2, 4]);
  });

  it('a send queue is idle when no sends are waiting or in flight', () => {
    const cases = [laneWith([], []), laneWith([1], []), laneWith([], [1]), laneWith([1], [2])];
    expect(cases.map(({ isIdle }) => isIdle)).toEqual([true, false, false, false]);
  });

  it('after a failure, a send queue sends everything in order, and repeats only sends that were in flight', () => {
    const lane = laneWith([1, 2], [3]);
    lane.previous = at(2);
    lane.rewind('ambiguous');
    expect(lane.previous).toBeUndefined();
    expect(lane.report()).toEqual({ segmentId: 3, state: 'gated', inFlight: 0, queued: 3 });
    const sends = lane.takeAll();
    expect(idsOf(sends)).toEqual([1, 2, 3]);
    expect(sends.map(({ record }) => record.repeated)).toEqual(['ambiguous', 'ambiguous', undefined]);
  });

  it('after its unfinished sends were removed, a send queue accepts the same positions again', () => {
    const lane = laneWith([1, 2], [3]);
    lane.stored(lane.inFlight.shift() ?? expect.fail('nothing in flight'));
    expect(idsOf(lane.takeAll())).toEqual([2, 3]);
    expect(() => lane.enqueue(sendOf(1))).toThrow();
    lane.enqueue(sendOf(2));
    expect(lane.report()).toMatchObject({ inFlight: 0, queued: 1 });
  });

  it('the status of a send queue contains its last failure', () => {
    const lane = laneFrom();
    expect(lane.report()).toStrictEqual({ segmentId: 3, state: 'gated', inFlight: 0, queued: 0 });
    lane.failure = { type: 'ambiguous', reason: 'too slow' };
    expect(lane.report()).toMatchObject({ failure: 'ambiguous: too slow' });
  });
});

describe('the checkpoint, after which copies are read back (R15 read-back)', () => {
  it('the checkpoint advances past a replicated entry on the remote only after the cursor has passed the original entry on the source', () => {
    const lane = laneFrom(there(9));
    lane.settledTo(at(5));
    expect(lane.checkpoint).toEqual(there(9));
    for (const id of [1, 2, 3]) lane.storedAt(at(id), there(10 + id));
    lane.settledTo(at(0));
    expect(lane.checkpoint).toEqual(there(9));
    lane.settledTo(at(2));
    expect(lane.checkpoint).toEqual(there(12));
    lane.storedAt(at(1), there(14));
    lane.settledTo(at(2));
    expect(lane.checkpoint).toEqual(there(12));
    lane.settledTo(at(3));
    expect(lane.checkpoint).toEqual(there(14));
  });

  it('the checkpoint of a lane passes a copy that was read back once the cursor has reached its source position', () => {
    const lane = laneFrom();
    lane.found([copy(1, 1), copy(2, 2)]);
    lane.searchedTo(there(5));
    lane.settledTo(undefined);
    expect(lane.checkpoint).toBeUndefined();
    lane.settledTo(at(1));
    expect(lane.checkpoint).toEqual(there(1));
    lane.settledTo(at(2));
    expect(lane.checkpoint).toEqual(there(5));
  });

  it('the checkpoint of a lane stays before a copy of a later position, also if the entries after that copy are settled', () => {
    const lane = laneFrom();
    lane.found([copy(4, 1)]);
    lane.searchedTo(there(1));
    lane.storedAt(at(3), there(2));
    lane.settledTo(at(3));
    expect(lane.checkpoint).toBeUndefined();
    lane.settledTo(at(4));
    expect(lane.checkpoint).toEqual(there(2));
  });

  it('a lane that finds no copies moves its checkpoint straight to the end of the remote segment', () => {
    const lane = laneFrom();
    lane.searchedTo(there(6));
    lane.settledTo(undefined);
    expect(lane.checkpoint).toEqual(there(6));
  });

  it('a lane refuses to send before its producer was opened, and names both states', () => {
    expect(() => laneFrom().begin()).toThrow('cannot go from gated to open');
  });
});
