/** The settings `mergeColdSegments` and `keepLowestCap`, on clusters whose brokers split by themselves. */
import { splitSegment } from 'isthmus/core';
import { expect, it } from 'vitest';
import { DEFAULT_THRESHOLDS } from '../../../../src/replication/convergence/index.js';
import type { ScalingLimits } from '../../../../src/supervisor/ports/private/index.js';
import { supervise, TestCluster } from './stage.js';

const MINUTES = 60_000;

function brokers(name: string, segments: number) {
  const cluster = new TestCluster(name, segments);
  const made = {
    cluster,
    settings: DEFAULT_THRESHOLDS,
    rate: 0,
    ageMs: 10 * MINUTES,
    consumers: 0,
    isDown: false,
    limits: undefined as ScalingLimits | undefined,
    count: () => cluster.topic('x').layout.active.length,
    split: (id: number) => cluster.topic('x').change((layout) => splitSegment(layout, id, { nowMs: 2 })),
  };
  const read = async () => {
    if (made.isDown) throw new Error('down');
    const load = { msgRateIn: made.rate, bytesRateIn: 0, msgRateOut: 0, bytesRateOut: 0, ageMs: made.ageMs };
    return { ...made, loads: new Map(cluster.topic('x').layout.active.map(({ segmentId }) => [segmentId, load])) };
  };
  cluster.topicPorts = { scaling: { read, restrict: async (limits) => void Object.assign(made, { limits }) } };
  return made;
}

function start(segments: number, settings: object) {
  const [a, b] = [brokers('a', segments), brokers('b', segments)];
  const running = supervise([a.cluster.ports(), b.cluster.ports()], { topics: { x: settings } });
  return { a, b, ...running, counts: () => [a.count(), b.count()] };
}

it('cold segments merge on all clusters, but only with the setting', async () => {
  const { supervisor, advance, counts } = start(4, {});
  await advance(7 * MINUTES);
  expect(counts()).toEqual([4, 4]);
  supervisor.change({ topics: { x: { mergeColdSegments: true } } });
  await advance(MINUTES);
  expect(counts()).toEqual([2, 2]);
  await advance(7 * MINUTES);
  expect(counts()).toEqual([1, 1]);
});

it.each([
  ['is busy', { rate: 1_000 }],
  ['was busy a moment ago', { ageMs: 1_000 }],
  ['does not report its load', { isDown: true }],
  ['has switched automatic scaling off', { settings: { ...DEFAULT_THRESHOLDS, enabled: false } }],
  [
    'would split the merged segment for its traffic',
    { rate: 900, settings: { ...DEFAULT_THRESHOLDS, splitMsgRateIn: 1_500 } },
  ],
])('no cluster merges while another one %s', async (_, state) => {
  const { a, b, advance, counts } = start(2, { mergeColdSegments: true });
  const before = { ...b };
  Object.assign(b, state);
  await advance(3 * MINUTES);
  expect([counts(), a.cluster.topic('x').layout.epoch]).toEqual([[2, 2], 0]);
  Object.assign(b, before);
  await advance(2 * MINUTES);
  expect(counts()).toEqual([1, 1]);
});

it('a cluster that can no longer read its load withdraws its cold marks', async () => {
  const { a, b, advance, counts } = start(2, { mergeColdSegments: true });
  a.rate = 1_000;
  await advance();
  b.isDown = true;
  await advance(2 * MINUTES);
  a.rate = 0;
  await advance(2 * MINUTES);
  expect(counts()).toEqual([2, 2]);
});

it.each([
  [600, 2],
  [100, 1],
])('with two consumers and %i messages a second in each segment, %i segments remain', async (rate, count) => {
  const { a, supervisor, advance, counts } = start(2, { mergeColdSegments: true });
  Object.assign(a, { rate, consumers: 2 });
  await advance();
  supervisor
    .topic('x')
    ?.controller('a')
    ?.operate({ type: 'rebucket', segmentId: 0, splits: [0x8000] });
  await advance(3 * MINUTES);
  expect(counts()).toEqual([count, count]);
});

it('two splits at the same time do not add up beyond the lowest cap, and are joined when that cap is raised', async () => {
  const { a, b, advance, counts } = start(2, { keepLowestCap: true });
  b.settings = { ...DEFAULT_THRESHOLDS, maxSegments: 3 };
  await advance();
  a.split(0);
  b.split(1);
  await advance(2 * MINUTES);
  expect([counts(), a.limits?.cap]).toEqual([[3, 3], { maxSegments: 3, isPartial: false }]);
  b.isDown = true;
  await advance(2 * MINUTES);
  expect(a.limits?.cap?.maxSegments).toBe(3);
  Object.assign(b, { isDown: false, settings: DEFAULT_THRESHOLDS });
  await advance(2 * MINUTES);
  expect([counts(), a.limits?.cap?.maxSegments]).toEqual([[4, 4], 64]);
});
