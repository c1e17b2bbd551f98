import { expect, it } from 'vitest';
import { judgeHealth, LastBacklogs, silentClusters } from '../../../src/core/health/index.js';

const NOTHING = { nowMs: 0, clusters: [], obstacles: [], directions: [], topics: [], reported: [] };

it('a cluster is silent from the first judgement, until it answers, and only if it has been ready', () => {
  const reported = [{ code: 'clusterUnreachable', place: { cluster: 'a' }, cause: '' }] as const;
  const { state } = judgeHealth(new Map(), { ...NOTHING, reported, nowMs: 77 }, 0);
  expect([...silentClusters(state, () => true, 0)]).toEqual([['a', 77]]);
  expect(silentClusters(state, () => false, 0).size).toBe(0);
  expect(silentClusters(judgeHealth(state, NOTHING, 5_000).state, () => true, 5_000).size).toBe(0);
});

it('the last backlog of a segment stays while its cluster is silent, and not after the segment has drained or left', () => {
  const last = new LastBacklogs();
  const place = { topic: 't', from: 'a', to: 'b' };
  last.note(
    place,
    [0, 1].map((segmentId) => ({ segmentId, backlog: 7, completeBeforeMs: 1 })),
    2,
  );
  last.note(place, [{ segmentId: 0 }, { segmentId: 1, state: 'drained' }], 3);
  last.forgetOld(() => true, 3_600_000);
  expect([last.of('a'), last.of('b')]).toEqual([
    [{ topic: 't', to: 'b', segmentId: 0, atMs: 2, entries: 7, completeBeforeMs: 1 }],
    [],
  ]);
  last.forgetOld(() => false, 3_600_000);
  expect(last.of('a')).toEqual([]);
});
