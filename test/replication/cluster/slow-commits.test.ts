/** The bytes and the commits that a backlog costs if the peer's store is slow, or if the time of its responses varies. */
import { seededRandom } from 'isthmus/testing';
import { describe, expect, it } from 'vitest';
import { createLayout } from '../../../src/replication/index.js';
import { newStage } from './stage.js';

const COUNT = 400;
const BATCH_BYTES = 100_000;
/** The largest requests carry the backlog in 16 commits. The first requests are smaller. */
const FEW_COMMITS = 45;

function withBacklog(segments = 1) {
  const { east, west, time, pass } = newStage(['east', 'west']);
  for (const cluster of [east, west]) cluster.create('orders', createLayout({ segments, buckets: 1, nowMs: 1 }));
  for (let i = 0; i < COUNT; i++) east.produce('orders', `${i}`.padEnd(BATCH_BYTES), i % segments);
  const route = east.to('west');
  route.delayMs = 25;
  const stored = () => west.store.data('orders').length;

  /** Copies the backlog, and returns its cost. */
  async function copy(commitMs: () => number, eachSecond?: () => unknown) {
    let commits = 0;
    west.store.before = (call, topic) => {
      if (call !== 'commit' || topic !== 'orders') return undefined;
      commits++;
      return time.wait(commitMs());
    };
    west.start({}, {});
    east.start();
    for (let second = 0; stored() < COUNT && second < 400; second++) {
      eachSecond?.();
      await pass(1_000);
    }
    for (let segmentId = 0; segmentId < segments; segmentId++) {
      const [copies, batches] = [west, east].map(({ store }) => store.data('orders', segmentId).map(Number));
      expect(copies).toEqual(batches);
    }
    expect(east.codes()).toEqual([]);
    return { commits, extraBytes: route.batchBytes - COUNT * BATCH_BYTES };
  }
  return { east, west, time, route, stored, copy };
}

function between(leastMs: number, mostMs: number, seed = 1): () => number {
  const random = seededRandom(seed);
  return () => leastMs + Math.round(random() * (mostMs - leastMs));
}

describe('a backlog for a slow store is sent once, in few commits', () => {
  it.each([
    { leastMs: 1_500, mostMs: 1_500, segments: 8 },
    { leastMs: 2_500, mostMs: 2_500, segments: 8 },
    { leastMs: 8_000, mostMs: 8_000, segments: 1 },
    { leastMs: 1_500, mostMs: 8_000, segments: 4 },
  ])('with commits of $leastMs to $mostMs ms, in $segments segments', async ({ leastMs, mostMs, segments }) => {
    const { commits, extraBytes } = await withBacklog(segments).copy(between(leastMs, mostMs));
    expect(extraBytes).toBeLessThan(0.05 * COUNT * BATCH_BYTES);
    expect(commits).toBeLessThan(FEW_COMMITS);
  });

  it.each([800, 2_500])('with commits of %i ms, beside a topic whose commits are quick', async (commitMs) => {
    const { east, copy } = withBacklog();
    east.create('quick');
    const { commits, extraBytes } = await copy(
      () => commitMs,
      () => east.produce('quick', 'a'),
    );
    expect(extraBytes).toBeLessThan(0.05 * COUNT * BATCH_BYTES);
    expect(commits).toBeLessThan(FEW_COMMITS);
  });
});

it('a store that becomes slow gets no batch more than twice', async () => {
  const { route, stored, copy } = withBacklog();
  const sends = new Map<number, number>();
  route.before = ({ batches }) => {
    for (const number of batches.map(Number)) sends.set(number, (sends.get(number) ?? 0) + 1);
  };
  const { commits } = await copy(() => (stored() < COUNT / 5 ? 1 : 8_000));
  expect(Math.max(...sends.values())).toBe(2);
  expect(commits).toBeLessThan(FEW_COMMITS);
});

it('a store that is quick again gets several requests at a time', async () => {
  const { east, route, stored, copy } = withBacklog(4);
  let [open, mostOpen] = [0, 0];
  const { send } = route;
  const countingSend: typeof send = (request) => {
    const count = Math.min(1, request.batches.length);
    open += count;
    if (stored() > COUNT / 2) mostOpen = Math.max(mostOpen, open);
    return send(request).finally(() => (open -= count));
  };
  east.peer = () => ({ send: countingSend });
  await copy(() => (stored() < COUNT / 20 ? 2_500 : 1));
  expect(mostOpen).toBeGreaterThan(2);
});

describe('times that vary by chance leave the requests large', () => {
  it.each([600, 1_500])('on a link that delays each request by up to %i ms', async (mostMs) => {
    // One row of delays can give three times the commits of another, so the median counts.
    const counts = [];
    for (let seed = 1; seed <= 5; seed++) {
      const { time, route, copy } = withBacklog();
      const delayMs = between(0, mostMs, seed);
      route.before = () => time.wait(delayMs());
      counts.push((await copy(() => 1)).commits);
    }
    expect(counts.sort((a, b) => a - b)[2]).toBeLessThan(COUNT / 3);
  });

  it('with commits of up to 600 ms', async () => {
    expect((await withBacklog().copy(between(0, 600))).commits).toBeLessThan(COUNT / 3);
  });
});

it('a store that becomes slow for each byte gets small requests', async () => {
  const { route, stored, copy } = withBacklog();
  const counts: number[] = [];
  route.before = ({ batches }) => batches.length > 0 && counts.push(batches.length);
  await copy(() => (stored() < COUNT / 5 ? 1 : 300 * (counts.at(-1) ?? 0)));
  expect(Math.max(...counts)).toBeGreaterThan(20);
  expect(Math.max(...counts.slice(-20))).toBeLessThanOrEqual(4);
});
