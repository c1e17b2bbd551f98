import { describe, expect, it } from 'vitest';
import type { SourcePosition } from '../../../../src/modules/entry/index.js';
import { FULL_RANGE } from '../../../../src/modules/ring/index.js';
import { Lane } from '../../../../src/supervisor/core/replication/lanes/lane.js';
import type { LaneSend } from '../../../../src/supervisor/core/replication/segment/entry-record.js';
import { EntryWindow } from '../../../../src/supervisor/core/replication/segment/entry-window.js';

const at = (entryId: number): SourcePosition => ({ ledgerId: 7n, entryId: BigInt(entryId) });
const laneFrom = () => new Lane(3, FULL_RANGE);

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

  it('a lane refuses to send before its producer was opened, and names both states', () => {
    expect(() => laneFrom().begin()).toThrow('cannot go from gated to open');
  });
});
