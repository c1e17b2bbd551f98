/**
 * Tests the state machine of one layout controller, step by step. `Bench` formats its effects as text. A mark (also cold mark)
 * says that a cluster no longer needs a boundary; a push is a message with the state of a cluster to a peer.
 */
import { describe, expect, it } from 'vitest';
import { shapeOf } from '../../../src/modules/join-lattice/index.js';
import {
  createLayout,
  type Layout,
  mergeSegments,
  rebucketSegment,
  splitSegment,
} from '../../../src/modules/layout/index.js';
import { isNewer, NO_MARKS, type PeerState } from '../../../src/modules/merge-rule/internal.js';
import { equalWidthSplits } from '../../../src/modules/ring/index.js';
import {
  type ControllerStep,
  controllerStatus,
  type ManualOperation,
  startController,
  statedShape,
  stepController,
} from '../../../src/replication/convergence/index.js';
import { applyShape } from '../../../src/replication/layout-changes/index.js';
import { refusal } from '../../support/expect.js';
import { checkPlan } from '../../testing/simulator/checks/layout-invariants.js';
import { Bench, effectText, met, START_MS, split } from './bench.js';
import { peer, shape, shapeText } from './shorthand.js';
import { PULSAR_OPERATIONS } from './world.js';

const small = { maxSegments: 2, maxEntryBucketsPerSegment: 4 };

describe('which of two peer states is newer (C14 order of states)', () => {
  const state = (term: number | undefined, epoch: number, revision: number): PeerState =>
    peer('b', '0/1', { epoch, revision, ...(term === undefined ? {} : { term }) });
  const told = (newer: boolean) => (newer ? 'newer' : 'not newer');

  it.each<[string, PeerState, PeerState, boolean]>([
    ['a state with the same epoch and a higher revision is newer', state(1, 5, 3), state(1, 5, 2), true],
    ['a state does not count as newer than an equal one', state(1, 5, 2), state(1, 5, 2), false],
    ['a state with the same epoch and a lower revision is not newer', state(1, 5, 1), state(1, 5, 2), false],
    ['a state with a higher epoch is newer, even with a lower revision', state(1, 6, 1), state(1, 5, 9), true],
    ['a state with a lower epoch is not newer', state(1, 4, 9), state(1, 5, 2), false],
    ['a state with a higher term is newer, even with a lower epoch', state(2, 0, 1), state(1, 5, 2), true],
    ['a state with a lower term is not newer', state(1, 9, 9), state(2, 0, 1), false],
    ['without terms, a state with a lower epoch is not newer', state(undefined, 4, 9), state(undefined, 5, 1), false],
    [
      'without terms, a state with the same epoch and a lower revision is not newer',
      state(undefined, 5, 1),
      state(undefined, 5, 9),
      false,
    ],
    [
      'without terms, a state with the same epoch and a higher revision is newer',
      state(undefined, 5, 9),
      state(undefined, 5, 1),
      true,
    ],
    ['a state with a term is newer than one without', state(1, 0, 0), state(undefined, 9, 9), true],
    ['a state without a term is not newer than one with a term', state(undefined, 9, 9), state(1, 0, 0), false],
  ])('the controller recognises which of two states of a peer is newer: %s', (_, candidate, known, newer) => {
    expect(told(isNewer(candidate, known))).toBe(told(newer));
    expect(isNewer(candidate, undefined)).toBe(true);
  });

  it('even without election terms, layout updates from a new leader supersede those from the previous leader', () => {
    const stateOf = (step: ControllerStep) => {
      const push = step.effects.find((effect) => effect.type === 'push') ?? expect.fail('no push');
      return push.state;
    };
    const start = { options: { cluster: 'a', caps: small }, layout: createLayout({ nowMs: START_MS }), members: ['b'] };
    const first = startController({ ...start, nowMs: START_MS });
    const second = stepController(first.state, { type: 'members', members: ['c'], nowMs: START_MS + 5 });
    const successor = startController({ ...start, nowMs: START_MS + 1_000 });
    expect(isNewer(stateOf(second), stateOf(first))).toBe(true);
    expect(isNewer(stateOf(successor), stateOf(second))).toBe(true);
  });

  it.each([{ term: 1 }, {}])(
    "if the epoch of a peer's layout becomes lower, this is reported once, but not if an old state only arrives late (term in the states: %j)",
    (terms) => {
      const known = peer('b', '0/1 8000/1', { ...terms, epoch: 5, revision: 7, cold: '' });
      const bench = met('0/1 8000/1', {}, [known]);
      const late = { ...known, epoch: 4, revision: 6 };
      expect(bench.push(late)).toEqual(['answer 1 0/1 8000/1']);
      expect(bench.statusOf('b')?.wentBack).toBe(false);
      const restored = { ...known, epoch: 4, revision: 8 };
      expect(bench.push(restored, 2)).toEqual(['report wentBack b 4', 'answer 2 0/1 8000/1']);
      for (const state of [restored, late]) expect(bench.push(state, 3)).toEqual(['answer 3 0/1 8000/1']);
      expect(bench.statusOf('b')?.wentBack).toBe(true);
    },
  );

  it.each([{ epoch: 4 }, { term: 1 }])('a restored peer is heard again after five minutes (%j)', (lower) => {
    const known = peer('b', '0/1', { term: 2, epoch: 5, revision: 7, cold: '' });
    const bench = met('0/1', {}, [known]);
    const restored = (revision: number) => peer('b', '0/1 8000/1', { term: 2, epoch: 5, ...lower, revision, cold: '' });
    expect(bench.push(restored(300_006)).join()).not.toContain('commit');
    expect(bench.push(restored(300_007), 2).join()).toContain('commit');
  });

  it("if a peer recreates the topic under a new leader, the controller accepts the peer's lower layout epoch and resends the local layout", () => {
    const bench = met('0/1 8000/1', {}, [peer('b', '0/1 8000/1', { term: 1, epoch: 5, cold: '' })]);
    expect(bench.statusOf('b')?.ackedEpoch).toBe(1);
    expect(bench.push(peer('b', '0/1', { term: 2, epoch: 0 }))).toEqual(['answer 1 0/1 8000/1', 'push b 0/1 8000/1']);
    expect(bench.statusOf('b')?.ackedEpoch).toBe(undefined);
  });
});

describe('how boundaries are added and removed (C5 one mutation, to C13 one evaluation)', () => {
  it('one layout change adds the boundaries of a peer and removes those that no cluster needs (C5b one decision)', () => {
    const bench = met('0/1 8000/1 c000/1');
    bench.decide('c000');
    expect(bench.push(peer('b', '0/1 4000/1 8000/1', { epoch: 2 }))).toContain('commit 0/1 4000/1 8000/1');
  });

  it("a controller does not rewrite the local layout if a peer's update changes no boundary (C6 no empty change)", () => {
    const bench = met('0/1 8000/1');
    expect(bench.push(peer('b', '0/1', { epoch: 2 }))).toEqual(['answer 1 0/1 8000/1']);
    expect(bench.layout).toBe('e1  0/1 8000/1');
  });

  it("a controller does not adopt a peer's boundary on which that peer has set a cold mark (C7 demand)", () => {
    const bench = met('0/1');
    expect(bench.push(peer('b', '0/1 8000/1', { epoch: 2, cold: '8000' }))).toEqual(['answer 1 0/1']);
  });

  it('a boundary is removed only after this cluster and its peer have marked it as no longer needed (C9 merge rule)', () => {
    const bench = met('0/1 8000/1');
    expect(bench.decide('8000')).toEqual(['push b 0/1 8000/1 cold 8000']);
    expect(bench.push(peer('b', '0/1 8000/1', { epoch: 2, cold: '8000' }))).toEqual(['commit 0/1']);
  });

  it('a peer that does not support the exchange of layouts does not block a merge (C9 merge rule)', () => {
    const bench = met('0/1 8000/1', { members: ['b', 'c'] }, [peer('b', '0/1 8000/1', { cold: '8000' })]);
    expect(bench.decide('8000')).toEqual(['push b 0/1 8000/1 cold 8000']);
    expect(bench.failPush('c', true)).toEqual(['commit 0/1']);
  });

  it('if a peer reports the boundaries with which the topic was created, the controller forwards them at once and persists them with the next layout change (C10 siblings)', () => {
    const bench = met('0/1 5555/1');
    bench.decide('5555');
    bench.answer(peer('b', '0/1 5555/1', { cold: '' }));
    expect(bench.cold).toBe('5555');
    const told = bench.push(peer('b', '0/1 5555/1', { epoch: 2, base: [0x5555], cold: '' }));
    expect(told).toEqual(['answer 1 0/1 5555/1', 'push b 0/1 5555/1']);
    expect(bench.state.layout.base).toBe(undefined);
    bench.operate({ type: 'split', segmentId: 1 });
    bench.commit();
    expect(bench.state.layout.base).toEqual([0x5555]);
  });

  it("when the segments beside a boundary are no longer siblings, an operator's cold mark of this boundary is dropped and reported (C11 valid marks)", () => {
    const bench = met('0/1 8000/1');
    bench.operate({ type: 'merge', boundary: 0x8000 });
    bench.push(peer('b', '0/1 4000/1 8000/1', { epoch: 2, cold: '' }));
    expect(bench.commit()).toContain('report markDropped 32768');
    expect(bench.cold).toBe('');
  });

  it('if a boundary is removed and later added again, its earlier cold mark is not restored (C11 valid marks)', () => {
    const bench = met('0/1 8000/1');
    bench.decide('8000');
    bench.push(peer('b', '0/1', { epoch: 2, cold: '' }));
    bench.commit();
    expect(bench.layout).toBe('e2  0/1');
    bench.push(peer('b', '0/1 8000/1', { epoch: 3, cold: '' }), 2);
    bench.commit();
    expect([bench.layout, bench.cold]).toEqual(['e3  0/1 8000/1', '']);
  });

  it('a cold mark that an operator has set stays until an operator withdraws it, whatever the auto-scaling policy decides (C12 manual operations)', () => {
    const bench = met('0/1 8000/1');
    bench.operate({ type: 'merge', boundary: 0x8000 });
    bench.decide('');
    expect(bench.cold).toBe('8000');
    bench.operate({ type: 'withdraw', boundary: 0x8000 });
    expect(bench.cold).toBe('');
    expect(refusal(() => bench.operate({ type: 'merge', boundary: 0x4000 }))).toBe('invalidOperation');
  });

  it('if an operator changes the buckets of a segment, the new bucket boundaries are added at once and the obsolete ones get cold marks (C12 manual operations)', () => {
    const bench = met('0/3');
    expect(bench.operate({ type: 'rebucket', segmentId: 1, splits: equalWidthSplits(4) })).toContain(
      'commit 0/(4000 5555 8000 aaaa c000)',
    );
    expect(bench.cold).toBe('0-ffff:5555,aaaa');
    expect(refusal(() => bench.operate({ type: 'rebucket', segmentId: 7, splits: [] }))).toBe('invalidOperation');
  });

  it('if an operator requests 2 buckets instead of 4 and then 4 again, the cold marks from the first request are cleared (C12 manual operations)', () => {
    const bench = met('0/4');
    bench.operate({ type: 'rebucket', segmentId: 1, splits: equalWidthSplits(2) });
    expect(bench.cold).toBe('0-ffff:4000,c000');
    bench.operate({ type: 'rebucket', segmentId: 1, splits: equalWidthSplits(4) });
    expect(bench.cold).toBe('');
    const same = { type: 'rebucket', segmentId: 1, splits: equalWidthSplits(4) } as const;
    expect(refusal(() => bench.operate(same))).toBe('invalidOperation');
  });

  it('when an operator withdraws cold marks for a range, only those of bucket boundaries in that range are removed (C12 manual operations)', () => {
    const bench = met('0/4 8000/4');
    bench.operate({ type: 'rebucket', segmentId: 1, splits: [0x8000] });
    bench.operate({ type: 'rebucket', segmentId: 2, splits: [0x8000] });
    bench.operate({ type: 'withdraw', range: { start: 0, end: 0x7fff } });
    expect(bench.cold).toBe('8000-ffff:4000,c000');
  });

  it('several boundaries are removed in one layout change (C13 one evaluation)', () => {
    const bench = met('0/1 4000/1 8000/1 c000/1');
    bench.decide('4000 c000');
    expect(bench.push(peer('b', '0/1 8000/1', { epoch: 2, cold: '' }))).toContain('commit 0/1 8000/1');
  });

  it('a split and a merge from the same auto-scaling run are applied in one layout change', () => {
    const bench = met('0/1 8000/1 c000/1', { members: [] });
    expect(bench.decide('c000', split(1))).toEqual(['commit 0/1 4000/1 8000/1']);
    expect(bench.commit()).toEqual([]);
    expect(bench.layout).toBe('e2  0/1 4000/1 8000/1');
  });

  it('if two merges are in progress and an operator splits a segment involved in one of them, only that merge is undone', () => {
    const bench = met('0/1 4000/1 8000/1 c000/1', { members: [] });
    expect(bench.decide('4000 c000')).toEqual(['commit 0/1 8000/1']);
    bench.operate({ type: 'split', segmentId: 1 });
    bench.send({ type: 'committed', layout: applyShape(bench.state.layout, shape('0/1 8000/1'), { nowMs: START_MS }) });
    expect(bench.told).toEqual(['commit 0/1 2000/1 4000/1 8000/1']);
  });

  it('if an operator is splitting a segment that auto-scaling wants to merge, the split happens first and the merge follows', () => {
    const bench = met('0/1 2000/1', { members: [] });
    bench.operate({ type: 'split', segmentId: 2, at: [0x8000] });
    bench.decide('2000');
    bench.send({ type: 'changeFailed', reason: 'the store is not there', layout: bench.state.layout, random: 0 });
    expect(bench.after(0)).toContain('commit 0/1 2000/1 8000/1');
    expect(bench.commit()).toContain('commit 0/1 8000/1');
    expect(bench.commit()).toEqual([]);
    expect([bench.layout, bench.state.wish]).toEqual(['e3  0/1 8000/1', undefined]);
  });

  it("an automatic split does not displace an operator's split that is waiting to be retried", () => {
    const bench = met('0/1 8000/1');
    bench.operate({ type: 'split', segmentId: 1 });
    const { layout } = bench.state;
    bench.send({ type: 'changeFailed', reason: 'the store is not there', layout, random: 0.5 });
    bench.decide('', split(2));
    expect(bench.after(100)).toContain('commit 0/1 4000/1 8000/1');
  });

  it('an automatic split is ignored if the segment no longer exists', () => {
    expect(met('0/1 8000/1').decide('', split(77))).toEqual([]);
  });
});

describe('messages to peers, answers and retries (C15 round trip, to C17 several topics)', () => {
  it("a controller responds to a peer's layout update only after storing the peer's boundaries, and returns the resulting layout (C15 round trip)", () => {
    const bench = met('0/1');
    expect(bench.push(peer('b', '0/1 8000/1', { epoch: 2 }))).toEqual(['commit 0/1 8000/1']);
    expect(bench.commit()).toEqual(['answer 1 0/1 8000/1', 'push b 0/1 8000/1']);
  });

  it("after a write conflict with another leader, the controller retries adding a peer's boundaries on top of that leader's layout (C15 round trip)", () => {
    const bench = met('0/1');
    bench.push(peer('b', '0/1 8000/1', { epoch: 2 }));
    const theirs = splitSegment(bench.state.layout, 1, { at: [0x4000], nowMs: START_MS });
    expect(bench.send({ type: 'conflict', layout: theirs })).toEqual(['commit 0/1 4000/1 8000/1', 'push b 0/1 4000/1']);
  });

  it('if a controller is notified of a newer layout during its own layout change, it adopts that layout when its change has finished (C15 round trip)', () => {
    const bench = met('0/1');
    bench.push(peer('b', '0/1 8000/1', { epoch: 2 }));
    const own = applyShape(bench.state.layout, shape('0/1 8000/1'), { nowMs: START_MS });
    const later = applyShape(own, shape('0/1 4000/1 8000/1'), { nowMs: START_MS });
    bench.send({ type: 'layout', layout: later });
    bench.send({ type: 'committed', layout: own });
    expect(bench.layout).toBe('e3  0/1 4000/1 8000/1');
  });

  it('if a peer sends the same layout update twice, the controller responds to both requests after it has stored the new layout (C15 round trip)', () => {
    const bench = met('0/1');
    const state = peer('b', '0/1 8000/1', { epoch: 2, revision: 9, term: 1 });
    bench.push(state, 1);
    expect(bench.push(state, 2)).toEqual([]);
    bench.send({ type: 'committed', layout: applyShape(bench.state.layout, shape('0/1 8000/1'), { nowMs: START_MS }) });
    expect(bench.told.filter((line) => line.startsWith('answer'))).toEqual([
      'answer 1 0/1 8000/1',
      'answer 2 0/1 8000/1',
    ]);
  });

  it('a stale layout update from a peer is acknowledged but not applied (C15 round trip)', () => {
    const bench = met('0/1', {}, [peer('b', '0/1', { term: 1, epoch: 5, cold: '' })]);
    expect(bench.push(peer('b', '0/1 8000/1', { term: 1, epoch: 5, revision: 0 }))).toEqual(['answer 1 0/1']);
  });

  it('if storing the boundaries received from a peer fails, the controller answers the peer with an error and retries (C15 round trip)', () => {
    const bench = met('0/1');
    bench.push(peer('b', '0/1 8000/1', { epoch: 2 }));
    const { layout } = bench.state;
    const told = bench.send({ type: 'changeFailed', reason: 'the store is not there', layout, random: 0.5 });
    expect(told).toEqual(['answer 1 failed 0/1']);
    expect(bench.wakesInMs).toBe(100);
    expect(bench.after(100)).toEqual(['commit 0/1 8000/1']);
  });

  it("if a peer rejects a layout update, the update stays unacknowledged, but the peer's own layout in the error response is still applied (C15 round trip)", () => {
    const bench = new Bench('0/1');
    bench.answer(peer('b', '0/1 8000/1'), 'failed');
    expect(bench.told).toContain('commit 0/1 8000/1');
    expect(bench.statusOf('b')).toMatchObject({ condition: 'heard', lastError: 'failed: the reason' });
    expect(bench.statusOf('b')?.ackedEpoch).toBe(undefined);
  });

  it('only one message to a peer is in flight at a time, and changes made meanwhile are combined in the next one (C16 push and retry)', () => {
    const bench = new Bench('0/1 8000/1');
    expect(bench.told).toEqual(['push b 0/1 8000/1 cold ?']);
    expect(bench.decide('8000')).toEqual([]);
    expect(bench.decide('')).toEqual([]);
    expect(bench.answer(peer('b', '0/1 8000/1'))).toEqual(['push b 0/1 8000/1']);
    expect(bench.answer(peer('b', '0/1 8000/1'))).toEqual([]);
  });

  it('if only the cold marks of a cluster change, it sends its state to the peers too (C16 push and retry)', () => {
    expect(met('0/1 8000/1').decide('8000')).toEqual(['push b 0/1 8000/1 cold 8000']);
  });

  it('each time that a peer cannot be reached, the upper limit of the random retry delay doubles (C16 push and retry)', () => {
    const bench = new Bench('0/1');
    const waits = [200, 400, 800, 1600].map(() => {
      bench.failPush('b');
      const ms = bench.wakesInMs ?? 0;
      expect(bench.after(ms)).toEqual(['push b 0/1 cold ?']);
      return ms;
    });
    expect(waits).toEqual([100, 200, 400, 800]);
  });

  it('a layout controller sets its timers to whole milliseconds, and sets a timer again if it fires too early', () => {
    const bench = new Bench('0/1');
    const pushId = bench.state.peers.get('b')?.inFlight?.pushId ?? -1;
    bench.send({ type: 'pushFailed', peer: 'b', pushId, reason: 'no answer', unsupported: false, random: 0.3333 });
    expect(bench.wakesInMs).toBe(67);
    expect(bench.after(66)).toEqual([]);
    expect(bench.wakesInMs).toBe(1);
  });

  it('at regular intervals, a controller reads the layout again and then sends its state to all peers (C16 push and retry)', () => {
    const bench = met('0/1');
    expect(bench.after(60_000)).toEqual(['reload']);
    const layout = splitSegment(bench.state.layout, 1, { nowMs: START_MS });
    expect(bench.send({ type: 'layout', layout, reloaded: true })).toEqual(['push b 0/1 8000/1']);
  });

  it('if a peer answers with an error for one topic, other topics are not affected (C17 several topics)', () => {
    const [one, two] = [new Bench('0/1'), new Bench('0/1 8000/1')];
    one.answer(undefined, 'unknownTopic');
    expect(two.answer(peer('b', '0/1 8000/1'))).toEqual([]);
    expect([one.statusOf('b')?.condition, two.statusOf('b')?.condition]).toEqual(['unheard', 'heard']);
    expect([one.statusOf('b')?.ackedEpoch, two.statusOf('b')?.ackedEpoch]).toEqual([undefined, 1]);
  });
});

describe('what a new leader does before it knows its peers (C18 new leader)', () => {
  it('a new leader merges no segments until every peer has answered', () => {
    const bench = new Bench('0/1 8000/1', { members: ['b', 'c'] });
    bench.decide('8000');
    bench.answer(peer('b', '0/1', { cold: '' }));
    expect(bench.state.isChanging).toBe(false);
    expect(bench.answer(peer('c', '0/1 8000/1', { cold: '8000' }))).toContain('commit 0/1');
  });

  it('a new leader postpones automatic splits and bucket changes for up to 30 s while a peer has not reported its layout', () => {
    const bench = new Bench('0/1');
    expect(bench.decide('', split(1))).toEqual(['report deferred split b']);
    const rebucket = { type: 'rebucket', segmentIds: [1], buckets: 4, reason: 'consumers' } as const;
    expect(bench.decide('', rebucket)).toEqual(['report deferred rebucket b']);
    bench.nowMs += 30_000;
    expect(bench.decide('', split(1))).toContain('commit 0/1 8000/1');
    expect(controllerStatus(bench.state, bench.nowMs).unheard).toEqual(['b']);
  });

  it('a new leader sends cold marks to its peers only after the first auto-scaling run', () => {
    const bench = new Bench('0/1 8000/1');
    expect(bench.told).toEqual(['push b 0/1 8000/1 cold ?']);
    bench.send({ type: 'policy', decision: { coldMarks: NO_MARKS } });
    expect(bench.answer(peer('b', '0/1 8000/1'))).toEqual(['push b 0/1 8000/1']);
  });

  it('if a peer sends its layout without cold marks after a failover, the marks that it sent before the failover still allow a merge', () => {
    const bench = met('0/1 8000/1 c000/1', {}, [peer('b', '0/1 8000/1 c000/1', { term: 1, cold: 'c000' })]);
    bench.push(peer('b', '0/1 8000/1 c000/1', { term: 2 }));
    expect(bench.decide('c000')).toContain('commit 0/1 8000/1');
  });

  it("a peer's cold mark between two segments is dropped when the peer splits one of those segments", () => {
    const bench = met('0/1 8000/1', {}, [peer('b', '0/1 8000/1', { term: 1, cold: '8000' })]);
    bench.push(peer('b', '0/1 4000/1 8000/1', { term: 2 }));
    expect(bench.state.peers.get('b')?.state?.coldMarks).toEqual(NO_MARKS);
  });

  it.each<[string, number | undefined, number | undefined, boolean]>([
    ['the state of a peer is accepted if it names the current term of the receiver', 7, 7, true],
    ['the state of a peer is refused if it names another term than the current one of the receiver', 7, 6, false],
    ['the state of a peer is refused if it names no term although the receiver has one', 7, undefined, false],
    ['the state of a peer is accepted without a term if the receiver has none', undefined, undefined, true],
    ['the state of a peer is accepted with a term if the receiver has none', undefined, 6, true],
  ])(
    'a controller compares the term in the state of a peer with its own term: %s',
    (_, term, receiverTerm, isTaken) => {
      const bench = new Bench('0/1', term === undefined ? {} : { term });
      const told = bench.push(peer('b', '0/1 8000/1', receiverTerm === undefined ? {} : { receiverTerm }));
      expect(told).toEqual([isTaken ? 'commit 0/1 8000/1' : 'answer 1 wrongTerm 0/1 cold ?']);
      expect(bench.statusOf('b')?.condition).toBe(isTaken ? 'heard' : 'unheard');
    },
  );

  it("if a peer rejects a layout update with `wrongTerm`, the controller retries at once with the peer's current election term", () => {
    const bench = new Bench('0/1');
    const told = bench.answer(peer('b', '0/1', { term: 7 }), 'wrongTerm');
    expect(told).toEqual(['push b 0/1 cold ?']);
    expect(bench.state.peers.get('b')?.state?.term).toBe(7);
    // After a second consecutive `wrongTerm` error, the controller backs off instead of retrying at once.
    expect(bench.answer(peer('b', '0/1', { term: 8 }), 'wrongTerm')).toEqual([]);
  });
});

describe('changes of the replication set, and peers that cannot take part (C19 membership)', () => {
  it('a controller refuses a peer state if the sender is not in the replication set, or if the state names a cluster other than the sender', () => {
    const bench = met('0/1');
    expect(bench.push(peer('c', '0/1 8000/1'))).toEqual(['answer 1 notMember']);
    expect(bench.send({ type: 'pushed', requestId: 2, from: 'b', state: peer('c', '0/1 8000/1') })).toEqual([
      'answer 2 notMember',
    ]);
  });

  it('when a peer leaves the replication set, the boundaries that only that peer needed can be removed', () => {
    const bench = met('0/1 8000/1', { members: ['b', 'c'] });
    bench.decide('8000');
    bench.push(peer('b', '0/1', { epoch: 2 }));
    expect(bench.send({ type: 'members', members: ['b'] })).toEqual(['commit 0/1']);
    expect([...bench.state.peers.keys()]).toEqual(['b']);
  });

  it("a peer's pending layout update fails with `notMember` if the peer leaves the replication set", () => {
    const bench = met('0/1', { members: ['b', 'c'] });
    bench.push(peer('c', '0/1 8000/1', { epoch: 2 }), 5);
    expect(bench.send({ type: 'members', members: ['b'] })).toEqual(['answer 5 notMember']);
  });

  it('a peer that does not support the exchange of layouts is contacted only during the periodic resync', () => {
    const bench = met('0/1 8000/1', { members: ['b', 'c'] }, [peer('b', '0/1 8000/1', { cold: '' })]);
    bench.failPush('c', true);
    expect(bench.statusOf('c')?.condition).toBe('unsupported');
    expect(bench.decide('8000')).toEqual(['push b 0/1 8000/1 cold 8000']);
    bench.after(60_000);
    const { layout } = bench.state;
    expect(bench.send({ type: 'layout', layout, reloaded: true })).toEqual(['push c 0/1 8000/1 cold 8000']);
    bench.failPush('c');
    expect(bench.statusOf('c')?.condition).toBe('unsupported');
    expect(bench.wakesInMs ?? 60_000).toBe(60_000);
  });

  it('a peer that was heard keeps its veto on merges when its address stops supporting the exchange, and is called again soon', () => {
    const bench = met('0/1 8000/1');
    bench.decide('8000');
    expect(bench.failPush('b', true)).not.toContain('commit 0/1');
    expect(bench.statusOf('b')).toMatchObject({ condition: 'heard', lastError: 'no answer' });
    expect(bench.after(5_000)).toEqual(['push b 0/1 8000/1 cold 8000']);
  });

  it('a peer that lacks the topic is reported as `unheard` (no state received), and blocks merges until it has the topic', () => {
    const bench = met('0/1 8000/1', { members: ['b', 'c'] }, [peer('b', '0/1', { cold: '' })]);
    bench.answer(undefined, 'unknownTopic', 'c');
    expect(bench.statusOf('c')?.condition).toBe('unheard');
    bench.decide('8000');
    expect(bench.state.isChanging).toBe(false);
  });
});

describe('limits on the number of segments and buckets (C20 caps)', () => {
  it('the auto-scaling policy cannot exceed the lowest segment limit or the lowest bucket limit of any cluster', () => {
    const bench = met('0/2 8000/2', {}, [peer('b', '0/2 8000/2', { caps: small, cold: '' })]);
    expect(bench.decide('', split(1))).toEqual(['report capped split']);
    const rebucket = { type: 'rebucket', segmentIds: [1], buckets: 8, reason: 'consumers' } as const;
    expect(bench.decide('', rebucket)).toEqual(['report capped rebucket']);
    expect(bench.decide('', { ...rebucket, buckets: 3 })).toContain('commit 0/(5555 8000 aaaa) 8000/2');
  });

  it('an operator cannot exceed the limits of this cluster for segments and buckets, and the error names the value and the limit', () => {
    const bench = met('0/2', { caps: small });
    const operate = (operation: ManualOperation) => () => bench.operate(operation);
    expect(operate({ type: 'split', segmentId: 1, at: [0x4000, 0x8000] })).toThrow(/3 segments; maxSegments is 2/);
    expect(operate({ type: 'rebucket', segmentId: 1, splits: equalWidthSplits(6) })).toThrow(
      /6 buckets; maxEntryBucketsPerSegment is 4/,
    );
    bench.operate({ type: 'split', segmentId: 1 });
    // A split that is still in flight counts towards the segment limit, so a second split is rejected.
    expect(operate({ type: 'split', segmentId: 1, at: [0x4000] })).toThrow(/3 segments; maxSegments is 2/);
    bench.commit();
    expect(refusal(operate({ type: 'split', segmentId: 2 }))).toBe('invalidOperation');
    expect(bench.layout).toBe('e2  0/2 8000/2');
  });

  it('if splits adopted from peers exceed the local segment limit, an operator can still change buckets, but cannot split segments', () => {
    const bench = met('0/2 8000/2', { caps: small });
    bench.push(peer('b', '0/2 8000/8 c000/8', { epoch: 2 }));
    bench.commit();
    expect(bench.layout).toBe('e2  0/2 8000/8 c000/8');
    bench.operate({ type: 'rebucket', segmentId: 1, splits: equalWidthSplits(4) });
    expect(bench.told).toContain('commit 0/4 8000/8 c000/8');
    expect(refusal(() => bench.operate({ type: 'split', segmentId: 1 }))).toBe('invalidOperation');
  });

  it('a peer with more segments than this cluster accepts gets an error, and other peers are not affected', () => {
    const bench = met('0/1', { members: ['b', 'c'], foldLimit: 2 });
    expect(bench.push(peer('b', '0/1 4000/1 8000/1', { epoch: 2 }))).toEqual([
      'report leftOut b',
      'answer 1 foldLimit 0/1',
    ]);
    expect(bench.push(peer('c', '0/1 8000/1', { epoch: 2 }), 2)).toEqual(['commit 0/1 8000/1']);
    expect(bench.statusOf('b')).toMatchObject({ condition: 'heard', leftOut: true });
  });

  it("the controller status lists a peer's segment and bucket limits if they differ from the local ones, even before a limit is reached", () => {
    const bench = met('0/1', {}, [peer('b', '0/1', { caps: small })]);
    expect(bench.statusOf('b')?.mismatches).toHaveLength(2);
  });
});

describe('wrong states from peers (C21 faulty peers)', () => {
  it('if only a peer marks a boundary as no longer needed, the boundary is not removed', () => {
    const bench = met('0/1 8000/1');
    expect(bench.push(peer('b', '0/1', { epoch: 9, cold: '8000' }))).toEqual(['answer 1 0/1 8000/1']);
  });

  it('a peer whose layout has a huge epoch does not affect other peers', () => {
    const bench = met('0/1', { members: ['b', 'c'] });
    bench.push(peer('b', '0/1', { term: 1, epoch: Number.MAX_SAFE_INTEGER }));
    expect(bench.push(peer('c', '0/1 8000/1', { epoch: 2 }), 2)).toEqual(['commit 0/1 8000/1']);
    expect(bench.state.layout.epoch).toBe(1);
  });
});

describe('layout changes in several steps (C22 operation plans)', () => {
  const operations = PULSAR_OPERATIONS;

  it('while a cluster changes its layout in several steps, it reports the final layout to peers, not the temporary ones', () => {
    const bench = met('0/4', { operations });
    expect(bench.push(peer('b', '0/4 8000/4', { epoch: 2, equalWidth: true }))).toEqual([
      'perform split 1',
      'push b 0/4 8000/4 equal-width',
    ]);
    bench.send({ type: 'committed', layout: bench.performed({ type: 'split', segmentId: 1 }) });
    expect([bench.layout, bench.stated]).toEqual(['e2  0/2 8000/2', '0/4 8000/4']);
    expect(bench.finish()).toEqual(['perform rebucket 2 to 4', 'perform rebucket 3 to 4']);
    expect(bench.told).toContain('answer 1 0/4 8000/4 equal-width');
  });

  it('if a leader fails between a split and the following bucket change, the new leader gives both children the bucket count of their parent', () => {
    const half = splitSegment(createLayout({ buckets: 4, nowMs: START_MS }), 0, {
      bucketPolicy: 'divide',
      nowMs: START_MS,
    });
    const options = { cluster: 'a', caps: { maxSegments: 8, maxEntryBucketsPerSegment: 8 }, operations };
    const { state, effects } = startController({ options, layout: half, members: [], nowMs: START_MS });
    expect(shapeText(statedShape(state))).toBe('0/4 8000/4');
    expect(effects.map(effectText)).toContain('perform rebucket 1 to 4');
  });

  it('if a merged segment is split before its bucket count is corrected from 8 to 4, both children still end up with 4 buckets', () => {
    const bench = met('0/4 8000/4', { operations, members: [] });
    bench.decide('8000');
    bench.commit();
    expect([bench.layout, bench.stated]).toEqual(['e2  0/8', '0/4']);
    bench.operate({ type: 'split', segmentId: 3 });
    bench.send({
      type: 'committed',
      layout: rebucketSegment(bench.state.layout, 3, equalWidthSplits(4), { nowMs: START_MS }),
    });
    bench.finish();
    expect(bench.layout).toMatch(/ {2}0\/4 8000\/4$/);
  });

  it.each<[string, (layout: Layout) => Layout, string]>([
    [
      'a split adds its boundary',
      (layout) => splitSegment(layout, 1, { bucketPolicy: 'divide', nowMs: START_MS }),
      '0/4 2000/4 4000/4 8000/4 c000/4',
    ],
    [
      'a merge removes its boundary and joins the bucket lists',
      (layout) => mergeSegments(layout, 1, 2, { bucketPolicy: 'sum', nowMs: START_MS }),
      '0/4 8000/4 c000/4',
    ],
    [
      'a rebucket joins the bucket lists',
      (layout) => rebucketSegment(layout, 1, equalWidthSplits(8), { nowMs: START_MS }),
      '0/8 4000/4 8000/4 c000/4',
    ],
  ])(
    'if another program changes the layout during a layout change in several steps, the final layout contains both changes: %s',
    (_, change, goal) => {
      for (const wasFirst of [true, false]) {
        const bench = met('0/4 4000/4 8000/4', { operations, members: [] });
        bench.operate({ type: 'split', segmentId: 3 });
        const theirs = change(bench.state.layout);
        if (wasFirst) bench.send({ type: 'changeFailed', reason: 'not now', layout: theirs, random: 0.5 });
        else bench.send({ type: 'committed', layout: bench.performed({ type: 'split', segmentId: 3 }, theirs) });
        expect(bench.stated).toBe(goal);
        bench.finish();
        expect(shapeText(shapeOf(bench.state.layout))).toBe(goal);
      }
    },
  );

  it('a multi-step layout change reaches its target even if the broker reports a successful merge as failed', () => {
    // The broker splits a segment only at its midpoint. To split at 0x8000, it must first merge the topic into one segment.
    const bench = met('0/1 4000/1', { operations, members: [] });
    bench.operate({ type: 'split', segmentId: 2, at: [0x8000] });
    expect(bench.told).toEqual(['perform merge 1 2']);
    const layout = bench.performed(bench.operation);
    bench.send({ type: 'changeFailed', reason: 'no answer', layout, random: 0.5 });
    expect(bench.stated).toBe('0/1 4000/1 8000/1');
    bench.finish();
    expect(bench.layout).toMatch(/ {2}0\/1 4000\/1 8000\/1$/);
  });

  it('if a peer replaces a layout that the local broker cannot build with one that it can, the controller reaches the new layout', () => {
    const bench = met('0/2', { operations });
    bench.push(peer('b', '0/2 5000/2 8000/2', { epoch: 2, equalWidth: true }));
    const { operation } = bench;
    bench.push(peer('b', '0/8 8000/2', { epoch: 3, equalWidth: true }), 2);
    bench.send({ type: 'committed', layout: bench.performed(operation) });
    bench.finish();
    expect([bench.state.goal, shapeText(shapeOf(bench.state.layout))]).toEqual([undefined, '0/8 8000/2']);
  });

  it("a peer's split during a multi-step layout change does not cancel the planned removal of bucket boundaries", () => {
    const bench = met('0/3', { operations });
    bench.decide('0-ffff:5555,aaaa');
    bench.push(peer('b', '0/1 5000/1 8000/1', { epoch: 2, equalWidth: true }));
    bench.commit();
    // The peer wants a split at 0x5000, which this broker cannot make. Segment [0, 0x8000) stays whole, with three buckets.
    expect(bench.told).toEqual(['perform rebucket 2 to 3']);
    const layout = bench.performed(bench.operation);
    bench.push(peer('b', '0/1 5000/1 8000/1 c000/1', { epoch: 3, equalWidth: true }), 2);
    const before = bench.state;
    bench.send({ type: 'committed', layout });
    expect([bench.layout, bench.stated, bench.cold]).toEqual(['e3  0/3 8000/1', '0/1 5000/1 8000/1 c000/1', '']);
    expect(checkPlan(before, bench.state, 'committed')).toBeUndefined();
    expect(checkPlan(before, { ...bench.state, goal: shape('0/1') }, 'committed')).toBe(
      '8000 was removed, and it has no mark',
    );
  });

  it('the controller gives up restoring a merged boundary when the peer no longer needs it', () => {
    const demanding = peer('b', '0/1 5555/1 8000/1 aaaa/1', { cold: '', equalWidth: true, base: [0x5555, 0xaaaa] });
    const bench = met('0/1 8000/1', { operations }, [demanding]);
    const merged = mergeSegments(bench.state.layout, 1, 2, { nowMs: START_MS });
    bench.send({ type: 'layout', layout: merged });
    expect(bench.told).toContain('perform split 3');
    bench.send({ type: 'changeFailed', reason: 'no answer', layout: merged, random: 0.5 });
    bench.push(peer('b', '0/4', { epoch: 2, cold: '', equalWidth: true }));
    const before = bench.state;
    expect(bench.after(1_000)).toContain('perform rebucket 3 to 4');
    expect([bench.stated, bench.cold]).toEqual(['0/4', '']);

    // The mark is gone with its boundary. The judge accepts that, unless the mark was withdrawn or the peer needs the boundary.
    expect(checkPlan(before, bench.state, 'tick')).toBeUndefined();
    expect(checkPlan(before, bench.state, 'manual')).toBe('8000 was removed, and it has no mark');
    expect(checkPlan({ ...before, manualMarks: NO_MARKS }, bench.state, 'tick')).toBe(
      '8000 was removed, and it has no mark',
    );
    const stillNeeded = met('0/1 8000/1', { operations }).state.peers;
    expect(checkPlan(before, { ...bench.state, peers: stillNeeded }, 'tick')).toContain('8000 was removed');
  });

  it('if a layout change ends without removing a bucket boundary that has a cold mark, the mark is kept for a later change (C12 manual operations)', () => {
    const bench = met('0/3', { operations });
    bench.operate({ type: 'rebucket', segmentId: 1, splits: [] });
    expect([bench.state.isChanging, bench.cold]).toEqual([false, '0-ffff:5555,aaaa']);
    // The peer wants a split at 0x5000, which this broker cannot make. Segment [0, 0x8000) stays whole, with three buckets.
    bench.push(peer('b', '0/1 5000/1 8000/1', { epoch: 2, equalWidth: true }));
    expect([bench.stated, bench.cold]).toEqual(['0/1 5000/1 8000/1', '']);
    expect(bench.finish()).toEqual(['perform split 1', 'perform rebucket 2 to 3']);
    expect([bench.layout, bench.stated, bench.cold]).toEqual(['e3  0/3 8000/1', '0/3 8000/1', '0-7fff:5555,aaaa']);
    bench.push(peer('b', '0/1 8000/1', { epoch: 3, equalWidth: true }), 2);
    expect(bench.finish()).toEqual(['perform rebucket 4 to 1']);
    expect([bench.layout, bench.state.manualMarks.buckets]).toEqual(['e4  0/1 8000/1', []]);
  });

  it('a split that the cluster cannot perform is dropped, and does not block later splits', () => {
    const bench = met('0/2', { operations, members: [] });
    expect(bench.operate({ type: 'split', segmentId: 1, at: [0x5000] })).toEqual([]);
    expect([bench.state.wish, bench.state.goal, bench.layout]).toEqual([undefined, undefined, 'e1  0/2']);
    expect(bench.decide('', split(1))).toContain('perform split 1');
  });

  it('if a topic is deleted and created again during a layout change, the new topic does not get the layout that was planned for the old one', () => {
    const bench = met('0/4 8000/4', { operations, members: [] });
    bench.decide('8000');
    bench.send({
      type: 'changeFailed',
      reason: 'no answer',
      layout: createLayout({ buckets: 2, nowMs: START_MS }),
      random: 0.5,
    });
    expect([bench.layout, bench.stated]).toEqual(['e0  0/2', '0/2']);
  });

  it('a cold mark between two sibling segments is dropped if a peer has a boundary inside one of them (C10 siblings, C11 valid marks)', () => {
    const bench = met('0/1 8000/1', { operations });
    bench.push(peer('b', '0/1 8bcb/1', { epoch: 2, cold: '' }));
    expect(bench.decide('8000')).toEqual([]);
    expect([bench.cold, bench.layout]).toEqual(['', 'e1  0/1 8000/1']);
  });

  it('a cluster that supports only equal-width buckets goes from 4 to 12 buckets when a peer has 3, and announces its restriction', () => {
    const bench = met('0/4', { operations });
    const told = bench.push(peer('b', '0/3', { epoch: 2 }));
    expect(told).toEqual(['perform rebucket 1 to 12', 'push b 0/12 equal-width']);
  });
});

it('a reloaded layout replaces another one with the same epoch, as a restore can bring it', () => {
  const bench = met('0/1');
  const restored = { ...createLayout({ segments: 2, nowMs: START_MS }), epoch: bench.state.layout.epoch };
  bench.send({ type: 'layout', layout: restored, reloaded: true });
  expect(bench.state.layout).toBe(restored);
});
