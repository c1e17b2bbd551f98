import { describe, expect, it } from 'vitest';
import { assertBefore, assertForward, assertSearched } from '../../../src/core/replication/recovery/invariants.js';
import { LaneCheckpoint } from '../../../src/core/replication/recovery/lane-checkpoint.js';

const at = (entryId: number) => ({ ledgerId: 7n, entryId: BigInt(entryId) });
/** Builds a position in the remote segment from an entry id. */
const there = (entryId: number) => ({ ledgerId: 1n, entryId: BigInt(entryId) });

describe('the checkpoint, after which copies are read back (R15 read-back)', () => {
  it('the checkpoint advances past a replicated entry on the remote only after the cursor has passed the original entry on the source', () => {
    const lane = new LaneCheckpoint(there(9));
    lane.settledTo(at(5));
    expect(lane.at).toEqual(there(9));
    for (const id of [1, 2, 3]) lane.stored(there(10 + id), at(id));
    lane.settledTo(at(0));
    expect(lane.at).toEqual(there(9));
    lane.settledTo(at(2));
    expect(lane.at).toEqual(there(12));
    lane.stored(there(14), at(1));
    lane.settledTo(at(2));
    expect(lane.at).toEqual(there(12));
    lane.settledTo(at(3));
    expect(lane.at).toEqual(there(14));
  });

  it('the checkpoint of a lane passes a copy that was read back once the cursor has reached its source position', () => {
    const lane = new LaneCheckpoint(undefined);
    for (const id of [1, 2]) lane.passLater(there(id), at(id));
    lane.searchedTo(there(5));
    lane.settledTo(undefined);
    expect(lane.at).toBeUndefined();
    lane.settledTo(at(1));
    expect(lane.at).toEqual(there(1));
    lane.settledTo(at(2));
    expect(lane.at).toEqual(there(5));
  });

  it('the checkpoint of a lane stays before a copy of a later position, also if the entries after that copy are settled', () => {
    const lane = new LaneCheckpoint(undefined);
    lane.passLater(there(1), at(4));
    lane.searchedTo(there(1));
    lane.stored(there(2), at(3));
    lane.settledTo(at(3));
    expect(lane.at).toBeUndefined();
    lane.settledTo(at(4));
    expect(lane.at).toEqual(there(2));
  });

  it('a lane that finds no copies moves its checkpoint straight to the end of the remote segment', () => {
    const lane = new LaneCheckpoint(undefined);
    lane.searchedTo(there(6));
    lane.settledTo(undefined);
    expect(lane.at).toEqual(there(6));
  });
});

describe('the invariants of checkpoints', () => {
  const record = (entryId: number) => ({ checkpoints: new Map([[3, there(entryId)]]) });

  it('a checkpoint may stay or be dropped, and must not move back', () => {
    const before = record(5).checkpoints;
    assertForward(before, record(5));
    assertForward(before, { checkpoints: new Map() });
    expect(() => assertForward(before, record(4))).toThrow('remote segment 3 would move back');
  });

  it('a checkpoint must not pass a copy whose entry is unsettled, unless the remote has gone back in time', () => {
    const lane = new LaneCheckpoint(there(5));
    lane.stored(there(6), at(1));
    assertBefore(record(5), 3, lane.unsettledCopy(at(0)));
    assertBefore(record(6), 3, lane.unsettledCopy(at(1)));
    expect(() => assertBefore(record(6), 3, lane.unsettledCopy(at(0)))).toThrow('would pass the copy');
    const restored = new LaneCheckpoint(there(5));
    restored.stored(there(2), at(1));
    expect(restored.unsettledCopy(at(0))).toBeUndefined();
  });

  it('a lane must not send to a segment that a successor would not search', () => {
    assertSearched({ checkpoints: new Map() }, 3);
    assertSearched({ ...record(5), readBack: 'checkpoints' }, 3);
    expect(() => assertSearched({ ...record(5), readBack: 'checkpoints' }, 4)).toThrow('is not stored');
    expect(() => assertSearched({ ...record(5), readBack: 'nothing' }, 3)).toThrow('is not stored');
  });
});
