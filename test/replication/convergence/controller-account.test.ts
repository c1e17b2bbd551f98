/** What a layout controller reports: how long peers have differed, times of changes, retries and error messages. */
import { describe, expect, it } from 'vitest';
import { splitSegment } from '../../../src/modules/layout/index.js';
import { controllerStatus, stepController } from '../../../src/replication/convergence/index.js';
import { type HealthState, judgeHealth } from '../../../src/supervisor/core/health/index.js';
import { Bench, met, START_MS, split } from './bench.js';
import { peer } from './shorthand.js';

/** Returns the error message of each answer that the controller gives to an event, or `none` if the answer has no error. */
function refusals(bench: Bench, event: Parameters<Bench['send']>[0]): string[] {
  const { effects } = stepController(bench.state, { ...event, nowMs: bench.nowMs } as Parameters<
    typeof stepController
  >[1]);
  return effects.flatMap((effect) => (effect.type === 'answer' ? [effect.result.error?.message ?? 'none'] : []));
}

describe('how long a peer differs (its lag)', () => {
  it('the status reports how long the layout of a peer has differed, and keeps this duration after the layouts converge', () => {
    const bench = met('0/1', { members: ['b', 'c'] });
    const lags = () => ['b', 'c'].map((cluster) => bench.statusOf(cluster)?.lagMs);
    expect(lags()).toEqual([undefined, undefined]);
    bench.push(peer('b', '0/1 8000/1', { epoch: 2 }));
    bench.nowMs += 300;
    expect(lags()).toEqual([300, undefined]);
    bench.nowMs += 200;
    bench.commit();
    bench.nowMs += 40;
    bench.push(peer('c', '0/1', { revision: 2 }));
    bench.nowMs += 10;
    expect(lags()).toEqual([500, 50]);
    bench.push(peer('c', '0/1 8000/1', { epoch: 2 }));
    bench.nowMs += 1_000;
    expect(lags()).toEqual([500, 50]);
  });

  it('a peer with an identical layout is still reported as lagging until all sealed segments are replicated to it', () => {
    const bench = met('0/1 8000/1');
    const drained = (...ids: number[]) => bench.send({ type: 'drained', drained: new Map([['b', ids]]) });
    const status = () => {
      const { converged, diverged, missing, lagMs } = bench.statusOf('b') ?? expect.fail('no status');
      return { converged, diverged, missing, lagMs };
    };
    const [left, right] = [
      { start: 0, end: 0x7fff },
      { start: 0x8000, end: 0xffff },
    ];
    drained();
    bench.push(peer('b', '0/1 4000/1 8000/1', { epoch: 2 }));
    expect(status()).toEqual({ converged: [right], diverged: [left], missing: [left], lagMs: 0 });
    bench.commit();
    bench.nowMs += 300;
    expect(status()).toEqual({ converged: [right], diverged: [left], missing: [], lagMs: 300 });
    drained(1);
    bench.nowMs += 1_000;
    expect(status()).toEqual({ converged: [{ start: 0, end: 0xffff }], diverged: [], missing: [], lagMs: 300 });
  });

  it('the controller status reports no lag for a peer that has not sent its layout yet', () => {
    const bench = new Bench('0/1');
    bench.nowMs += 300;
    expect(bench.statusOf('b')).toMatchObject({ condition: 'unheard', converged: [], diverged: [] });
    expect(bench.statusOf('b')).not.toHaveProperty('lagMs');
  });
});

it('a peer that was never heard is the problem layoutUnknown six minutes after the start of the controller', () => {
  const { state, nowMs: startMs } = new Bench('0/1');
  let health: HealthState = new Map();
  const codes = [290_000, 301_000, 361_000].map((nowMs) => {
    const clusters = [{ cluster: 'a', controller: controllerStatus(state, startMs + nowMs) }];
    const topics = [{ topic: 't', clusters, subscriptions: [] }];
    const judged = judgeHealth(
      health,
      { nowMs, topics, clusters: [], obstacles: [], directions: [], reported: [] },
      nowMs,
    );
    health = judged.state;
    return judged.problems.map(({ code }) => code);
  });
  expect(codes).toEqual([[], [], ['layoutUnknown']]);
});

describe('controllerStatus', () => {
  const changing = ({ state, nowMs }: Bench) => controllerStatus(state, nowMs).changing;

  it('a peer that has not sent its layout yet is listed in the controller status without hash ranges or lag', () => {
    expect(new Bench('0/1').statusOf('b')).toStrictEqual({
      cluster: 'b',
      condition: 'unheard',
      unheardMs: 0,
      converged: [],
      diverged: [],
      missing: [],
      mismatches: [],
      leftOut: false,
      wentBack: false,
    });
  });

  it('the controller status shows when a peer was last heard from, which local epoch it has acknowledged, and where its layout differs', () => {
    const caps = { maxSegments: 2, maxEntryBucketsPerSegment: 4 };
    const bench = met('0/1 4000/2 8000/1 c000/1', { members: ['b', 'c'] });
    bench.push(peer('b', '0/1 4000/1 8000/1 c000/1', { epoch: 2, caps }));
    bench.nowMs += 40;
    const { converged, diverged, missing, mismatches, ...rest } = bench.statusOf('b') ?? expect.fail('no status');
    expect(rest).toStrictEqual({
      ...{ cluster: 'b', condition: 'heard', ackedEpoch: 1, ageMs: 40, lagMs: 40 },
      ...{ leftOut: false, wentBack: false },
    });
    expect({ converged, diverged }).toEqual({
      converged: [
        { start: 0, end: 0x3fff },
        { start: 0x8000, end: 0xffff },
      ],
      diverged: [{ start: 0x4000, end: 0x7fff }],
    });
    expect(missing).toEqual([]);
    expect(mismatches).toHaveLength(2);
    expect(bench.statusOf('c')?.mismatches).toEqual([]);
  });

  it('the status contains the ranges in which a peer has boundaries that this cluster lacks', () => {
    const bench = met('0/1 8000/2', { foldLimit: 2 });
    bench.push(peer('b', '0/1 4000/1 8000/1', { epoch: 2 }));
    expect(bench.statusOf('b')).toMatchObject({
      diverged: [{ start: 0, end: 0xffff }],
      missing: [{ start: 0, end: 0x7fff }],
    });
  });

  it('the error of a failed layout change appears in the controller status and in answers to peers, until a change succeeds', () => {
    const bench = met('0/1');
    const changeError = () => controllerStatus(bench.state, bench.nowMs).changeError;
    bench.push(peer('b', '0/1 8000/1', { epoch: 2 }));
    bench.send({ type: 'changeFailed', reason: 'unauthorized', layout: bench.state.layout, random: 0.5 });
    const again = peer('b', '0/1 8000/1', { epoch: 2, revision: 2 });
    expect(refusals(bench, { type: 'pushed', requestId: 2, from: 'b', state: again })).toEqual([
      'the layout could not be changed: unauthorized',
    ]);
    bench.push(again, 2);
    bench.after(100);
    expect([bench.state.isChanging, changeError()]).toEqual([true, 'unauthorized']);
    bench.commit();
    expect(changeError()).toBeUndefined();
  });

  it('the status is `changing` while a layout change is in progress or waits for its retry', () => {
    const bench = met('0/1');
    expect(changing(bench)).toBe(false);
    bench.push(peer('b', '0/1 8000/1', { epoch: 2 }));
    expect(changing(bench)).toBe(true);
    bench.send({ type: 'changeFailed', reason: 'down', layout: bench.state.layout, random: 0.5 });
    expect([bench.state.isChanging, changing(bench)]).toEqual([false, true]);
    bench.after(100);
    bench.commit();
    expect(changing(bench)).toBe(false);
  });
});

describe('the times of layout changes, which cooldowns start from (C13 one evaluation)', () => {
  const times = ({ state }: Bench) => [state.lastSplitAtMs, state.lastMergeAtMs, state.lastRebucketAtMs];
  const rebucket = { type: 'rebucket', segmentIds: [1], buckets: 2, reason: 'consumers' } as const;

  it.each<[string, (bench: Bench) => unknown, (number | undefined)[]]>([
    [
      'a split by the policy sets the time of the last split',
      (bench) => bench.decide('', split(1)),
      [START_MS + 7, undefined, undefined],
    ],
    [
      'a bucket change by the policy sets the time of the last bucket change',
      (bench) => bench.decide('', rebucket),
      [undefined, undefined, START_MS + 7],
    ],
    [
      'a split by an operator sets the time of the last split',
      (bench) => bench.operate({ type: 'split', segmentId: 1 }),
      [START_MS + 7, undefined, undefined],
    ],
    [
      'a bucket change by an operator sets the time of the last bucket change',
      (bench) => bench.operate({ type: 'rebucket', segmentId: 1, splits: [0x8000] }),
      [undefined, undefined, START_MS + 7],
    ],
    [
      'a merge sets the time of the last merge when it is requested',
      (bench) => {
        bench.decide('8000');
        bench.push(peer('b', '0/1', { epoch: 2 }));
      },
      [undefined, START_MS + 7, undefined],
    ],
    [
      'a layout change because of a peer does not change the times of the last changes',
      (bench) => bench.push(peer('b', '0/1 8000/1 c000/1', { epoch: 2 })),
      [undefined, undefined, undefined],
    ],
  ])(
    'the controller stores the times of layout changes, from which the cooldowns start: %s',
    (_, happens, expected) => {
      const bench = met('0/1 8000/1');
      bench.nowMs += 7;
      happens(bench);
      expect(bench.state.isChanging).toBe(true);
      expect(times(bench)).toEqual(expected);
    },
  );

  it('if an operator splits a segment at a given hash, only that boundary is added', () => {
    expect(met('0/1').operate({ type: 'split', segmentId: 1, at: [0x1000] })).toContain('commit 0/1 1000/1');
    expect(() => met('0/1 8000/1').operate({ type: 'split', segmentId: 1, at: [0x9000] })).toThrow(/36864/);
  });
});

describe('retries (C15 round trip, C16 push and retry)', () => {
  it('a layout change that fails repeatedly is retried with growing delays, and after a success, the next failure starts with the shortest delay', () => {
    const bench = met('0/1');
    bench.push(peer('b', '0/1 8000/1', { epoch: 2 }));
    const fail = () => {
      bench.send({ type: 'changeFailed', reason: 'down', layout: bench.state.layout, random: 0.5 });
      return bench.wakesInMs ?? 0;
    };
    const waits = [0, 1, 2].map(() => {
      const ms = fail();
      expect(bench.after(ms - 1)).toEqual([]);
      expect(bench.after(1)).toEqual(['commit 0/1 8000/1']);
      return ms;
    });
    expect(waits).toEqual([100, 200, 400]);
    bench.commit();
    bench.push(peer('b', '0/1 4000/1 8000/1', { epoch: 3 }));
    expect(fail()).toBe(100);
  });

  it('a late answer to an earlier message is not mistaken for the answer to the message currently in flight to that peer', () => {
    const bench = new Bench('0/1');
    const pushIdOf = () => bench.state.peers.get('b')?.inFlight?.pushId ?? -1;
    const late = pushIdOf();
    bench.failPush('b');
    bench.after(100);
    expect(pushIdOf()).toBeGreaterThan(late);
    expect(bench.send({ type: 'answered', peer: 'b', pushId: late, result: {}, random: 0.5 })).toEqual([]);
    expect(bench.failPushOf('b', late)).toEqual([]);
    expect(bench.statusOf('b')).not.toHaveProperty('ackedEpoch');
    bench.answer(peer('b', '0/1'));
    expect(bench.statusOf('b')?.ackedEpoch).toBe(1);
    expect(bench.failPushOf('b', late)).toEqual([]);
  });

  it('a message from a peer cancels the retry backoff if the peer was unreachable, but not if it had answered with an error', () => {
    const bench = new Bench('0/1');
    bench.failPush('b');
    expect(bench.push(peer('b', '0/1', { cold: '' }))).toContain('push b 0/1 cold ?');
    bench.answer(undefined, 'failed', 'b');
    expect(bench.push(peer('b', '0/1', { cold: '', revision: 2 }), 2)).toEqual(['answer 2 0/1 cold ?']);
    bench.after(1_000);
    bench.failPush('b');
    expect(bench.push(peer('b', '0/1', { cold: '', revision: 3 }), 3)).toContain('push b 0/1 cold ?');
  });
});

describe('layouts that were read from the store (C16 push and retry)', () => {
  it('a controller ignores a change notification without a higher epoch, but accepts such a layout when it reloads it itself', () => {
    const bench = met('0/1 8000/1');
    const first = bench.state.layout;
    const later = splitSegment(first, 1, { nowMs: START_MS });
    bench.send({ type: 'layout', layout: later });
    expect(bench.layout).toBe('e2  0/1 4000/1 8000/1');
    const other = splitSegment(first, 2, { nowMs: START_MS });
    for (const layout of [first, other]) expect(bench.send({ type: 'layout', layout })).toEqual([]);
    bench.send({ type: 'layout', layout: other, reloaded: true });
    expect(bench.layout).toBe('e2  0/1 8000/1 c000/1');
    bench.send({ type: 'layout', layout: first, reloaded: true });
    expect(bench.layout).toBe('e1  0/1 8000/1');
  });
});

describe('messages to peers', () => {
  const pushed = (from: string, state = peer('b', '0/1 8000/1', { epoch: 2 })) =>
    ({ type: 'pushed', requestId: 1, from, state }) as const;

  it('if the state of a peer is refused, the error message names the offending value or the violated rule', () => {
    expect(refusals(met('0/1'), pushed('x'))).toEqual(['"x" is not in the replication set of this topic']);
    const led = new Bench('0/1', { term: 4 });
    const wrong = { ...pushed('b'), state: peer('b', '0/1', { receiverTerm: 3 }) };
    expect(refusals(led, wrong)).toEqual(["the push names term 3; the leader's is 4"]);
    const full = met('0/1', { foldLimit: 1 });
    expect(refusals(full, pushed('b'))).toEqual([
      'this cluster accepts at most 1 segments of 128 buckets from its peers',
    ]);
    const failing = met('0/1');
    failing.send(pushed('b'));
    const { layout } = failing.state;
    const failed = { type: 'changeFailed', reason: 'down', layout, random: 0.5 } as const;
    expect(refusals(failing, failed)).toEqual(['the layout could not be changed: down']);
    failing.send(failed);
    expect(refusals(failing, pushed('b'))).toEqual(['the layout could not be changed: down']);
  });

  it('a cluster adopts the splits of its peers only up to maxSegments times the number of clusters (C20 caps)', () => {
    const claimed = { maxSegments: 8192, maxEntryBucketsPerSegment: 1024 };
    const bench = met('0/1', { caps: { maxSegments: 2, maxEntryBucketsPerSegment: 4 } }, [
      peer('b', '0/1', { caps: claimed, cold: '' }),
    ]);
    const push = (cells: string, epoch: number) => bench.push(peer('b', cells, { caps: claimed, epoch }), epoch);
    expect(push('0/1 2000/1 4000/1 6000/1 8000/1', 2)).toEqual(['report leftOut b', 'answer 2 foldLimit 0/1']);
    expect(push('0/9', 3)).toEqual(['answer 3 foldLimit 0/1']);
    expect(bench.statusOf('b')?.leftOut).toBe(true);
    expect(push('0/8 2000/1 4000/1 8000/1', 4)).toContain('commit 0/8 2000/1 4000/1 8000/1');
    expect(bench.statusOf('b')?.leftOut).toBe(false);
  });

  it('if a peer answers with the state of a third cluster, that state is ignored (C19 membership)', () => {
    const bench = new Bench('0/1');
    expect(bench.answer(peer('c', '0/1 8000/1'), undefined, 'b')).toEqual([]);
    expect(bench.statusOf('b')).toMatchObject({ condition: 'unheard', ackedEpoch: 1 });
  });

  it('a peer that leaves the replication set while its layout update is being applied gets exactly one response (C19 membership)', () => {
    const bench = met('0/1', { members: ['b', 'c'] });
    bench.push(peer('c', '0/1 8000/1', { epoch: 2 }), 5);
    bench.push(peer('b', '0/1 8000/1', { epoch: 2 }), 6);
    const { layout } = bench.state;
    expect(bench.send({ type: 'members', members: ['b'] })).toEqual(['answer 5 notMember']);
    const made = splitSegment(layout, 1, { nowMs: START_MS });
    const told = bench.send({ type: 'committed', layout: made });
    expect(told.filter((line) => line.startsWith('answer'))).toEqual(['answer 6 0/1 8000/1']);
    expect(bench.failPush('c')).toEqual([]);
  });

  it('a state that is sent to a peer has no fields with the value undefined', () => {
    const { state } = new Bench('0/1');
    const { effects } = stepController(state, { type: 'members', members: ['b', 'c'], nowMs: START_MS });
    const push = effects.find((effect) => effect.type === 'push') ?? expect.fail('no push');
    const caps = { maxSegments: 64, maxEntryBucketsPerSegment: 64 };
    const { shape: own, revision: _, ...rest } = push.state;
    expect(own.cells).toHaveLength(1);
    expect(rest).toStrictEqual({ cluster: 'a', epoch: 1, caps, protocolVersion: 1, sentAtMs: START_MS });
    expect(state).not.toHaveProperty('term');
  });

  it('if a peer omits its cold marks or the initial boundaries of the topic, the values that it sent earlier are kept (C10 siblings, C18 new leader)', () => {
    const bench = met('0/1 8000/1', {}, [peer('b', '0/1 8000/1', { base: [0x5555], cold: '8000' })]);
    bench.push(peer('b', '0/1 8000/1', { revision: 2 }));
    expect(bench.state.peers.get('b')?.state).toMatchObject({ base: [0x5555], coldMarks: { segments: [0x8000] } });
    bench.push(peer('b', '0/1 8000/1', { revision: 3, base: [0xaaaa], cold: '' }));
    expect(bench.state.peers.get('b')?.state).toMatchObject({ base: [0x5555, 0xaaaa], coldMarks: { segments: [] } });
    const plain = met('0/1');
    plain.push(peer('b', '0/1', { revision: 2 }));
    expect(plain.state.peers.get('b')?.state).not.toHaveProperty('base');
  });
});
