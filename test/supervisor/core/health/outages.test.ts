import { expect, it } from 'vitest';
import {
  judgeHealth,
  newestFigures,
  OwnFigures,
  silentClusters,
  withUnreadSource,
} from '../../../../src/supervisor/core/health/index.js';

const NOTHING = { nowMs: 0, clusters: [], obstacles: [], directions: [], topics: [], reported: [] };

it('a cluster is silent from the first judgement, until it answers, and only if it has been ready', () => {
  const reported = [{ code: 'clusterUnreachable', place: { cluster: 'a' }, cause: '' }] as const;
  const { state } = judgeHealth(new Map(), { ...NOTHING, reported, nowMs: 77 }, 0);
  expect([...silentClusters(state, () => true, 0)]).toEqual([['a', 77]]);
  expect(silentClusters(state, () => false, 0).size).toBe(0);
  expect(silentClusters(judgeHealth(state, NOTHING, 5_000).state, () => true, 5_000).size).toBe(0);
});

it('a segment keeps its last backlog while none is measured, and a drained one replaces its stored backlog', () => {
  const own = new OwnFigures();
  const place = { topic: 't', to: 'b' };
  own.noteSegments(
    place,
    [0, 1].map((segmentId) => ({ segmentId, backlog: 7, completeBeforeMs: 1 })),
    2,
  );
  const stored = own.figures;
  own.noteSegments(place, [{ segmentId: 0 }, { segmentId: 1, state: 'drained' }], 3);
  expect(newestFigures([own.figures, stored]).lastKnown).toEqual([
    { ...place, segmentId: 0, atMs: 2, entries: 7, completeBeforeMs: 1 },
    { ...place, segmentId: 1, atMs: 3, entries: 0, completeBeforeMs: 3 },
  ]);
  own.forgetBefore(4);
  expect(own.figures.lastKnown).toEqual([]);
});

it('the last count of skips stays as long as the state of its standby', () => {
  const old = { topic: 't', subscription: 's', to: 'b', atMs: 1, state: 'stopped', skips: 9 } as const;
  const skipsAs = (state: 'stopped' | 'mirror') =>
    newestFigures([{ standbys: [{ ...old, atMs: 2, state, skips: undefined }, old] }]).standbys.map(
      ({ skips }) => skips,
    );
  expect([skipsAs('stopped'), skipsAs('mirror')]).toEqual([[9], [undefined]]);
});

it('each direction from a cluster that cannot be read is listed once, and is not up to date', () => {
  const lag = { topic: 't', from: 'a', to: 'b', state: 'upToDate', lagMs: 0, elsewhere: [] } as const;
  const expected = ['b', 'c', 'c'].map((to, segmentId) => ({ topic: 't', to, segmentId }));
  const lags = withUnreadSource([lag, { ...lag, from: 'c' }], 'a', expected);
  expect(lags.map(({ from, to, state }) => `${from}${to} ${state}`)).toEqual([
    'ab unknown',
    'cb upToDate',
    'ac unknown',
  ]);
});

it('a time from a cluster that cannot be read still leaves out the segments of other processes', () => {
  const known = { topic: 't', from: 'a', to: 'b', completeBeforeMs: 7, elsewhere: [0, 5] };
  const lags = withUnreadSource([{ ...known, state: 'upToDate', lagMs: 0, backlog: 0 }], 'a', []);
  expect(lags).toEqual([{ ...known, state: 'unknown' }]);
});

it('a moved backlog counts once for all subscriptions, stays while it is not measured, and returns to 0', () => {
  const own = new OwnFigures();
  const line = { subscription: 's', from: 'a', to: 'b', failure: undefined };
  const after = (...effects: object[]) => {
    own.noteMoved(
      { topic: 't', to: 'b' },
      effects.map((one) => ({ ...line, ...one })),
      1,
    );
    return own.figures.lastKnown[0]?.messages;
  };
  expect([after({ movedMisses: 4 }, { movedMisses: 9 }), after({}), after({ misses: 0 })]).toEqual([9, 9, 0]);
});

it('the figure of a sleeping topic replaces the older ones of its segments, until one of them has a newer one', () => {
  const place = { topic: 't', to: 'b' };
  const before = { ...place, segmentId: 0, atMs: 1, entries: 7 };
  const asleep = { ...place, atMs: 2, entries: 0 };
  const after = { ...place, segmentId: 1, atMs: 3, entries: 4 };
  expect(newestFigures([{ lastKnown: [before, asleep] }]).lastKnown).toEqual([asleep]);
  expect(newestFigures([{ lastKnown: [before, asleep, after] }]).lastKnown).toEqual([after]);
});
