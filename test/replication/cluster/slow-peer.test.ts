import { describe, expect, it } from 'vitest';
import { createLayout } from '../../../src/replication/index.js';
import type { Time } from '../send-queue/loop/stage.js';
import { newStage, type StageCluster } from './stage.js';

it.each([2_500, 4_000])('two senders keep up with a topic whose commits take %i ms on the peer', async (commitMs) => {
  const { east, west, north, time, pass } = newStage(['east', 'west', 'north']);
  for (const sender of [east, west]) {
    sender.create('orders');
    sender.to('north').delayMs = 5;
    sender.start({}, { north: sender.peer('north') });
  }
  await pass(1_000);
  north.store.before = (call) => call === 'commit' && time.wait(commitMs);
  for (let i = 0; i < 600; i++) {
    for (const sender of [east, west]) sender.produce('orders', `${sender.name} ${i}`);
    await pass(200);
  }
  for (const sender of [east, west]) {
    const copies = north.store.data('orders').filter((data) => data.startsWith(sender.name));
    expect(copies.length).toBeGreaterThan(350);
    expect(copies).toEqual(sender.store.data('orders').slice(0, copies.length));
    expect(sender.codes()).not.toContain('blocked');
  }
});

it.each([
  { commitMs: 250, segments: 8 },
  { commitMs: 2_500, segments: 1 },
  { commitMs: 8_000, segments: 1 },
])('a backlog in $segments segments needs few commits if each takes $commitMs ms', async ({ commitMs, segments }) => {
  const { east, west, time, pass } = newStage(['east', 'west']);
  const count = 800;
  for (const cluster of [east, west]) cluster.create('orders', createLayout({ segments, buckets: 1, nowMs: 1 }));
  for (let i = 0; i < count; i++) east.produce('orders', `${i}`.padEnd(20_000), i % segments);
  let commits = 0;
  west.store.before = (call) => call === 'commit' && time.wait(commitMs).then(() => commits++);
  east.to('west').delayMs = 25;
  east.start();
  while (west.store.data('orders').length < count && commits < 60) await pass(commitMs);
  for (let segmentId = 0; segmentId < segments; segmentId++) {
    const [copies, batches] = [west, east].map(({ store }) => store.data('orders', segmentId).map(Number));
    expect(copies).toEqual(batches);
  }
  expect(east.to('west').batchBytes).toBeLessThan(1.5 * count * 20_000);
});

it('a peer whose store has become slow gets fewer jobs in a request, and more again afterwards', async () => {
  const { east, west, time, pass } = newStage(['east', 'west']);
  const topics = Array.from({ length: 100 }, (_, i) => `topic-${i}`);
  for (const topic of topics) east.create(topic);
  east.start();
  for (const topic of topics) east.produce(topic, 'a');
  await pass(10_000);
  let mostJobs = 0;
  east.to('west').before = ({ header }) => {
    mostJobs = Math.max(mostJobs, header.match(/"kind"/g)?.length ?? 0);
  };
  async function mostJobsAfterAWhile(): Promise<number> {
    await pass(15_000);
    mostJobs = 0;
    await pass(10_000);
    return mostJobs;
  }

  west.store.before = () => time.wait(200);
  expect(await mostJobsAfterAWhile()).toBeLessThan(40);
  west.store.before = undefined;
  expect(await mostJobsAfterAWhile()).toBeGreaterThan(80);
});

it('polls wait for each other on a slow store', async () => {
  const { east, time, pass } = newStage(['east', 'west']);
  for (let i = 0; i < 50; i++) east.store.create(`topic-${i}`);
  east.start();
  await pass(10_000);
  let calls = 0;
  east.store.before = () => {
    calls++;
    return time.wait(200);
  };
  await pass(10_000);
  expect(calls).toBeGreaterThan(50);
  expect(calls).toBeLessThan(300);
});

/** A store with a pool of connections, on which each call takes a while. */
function slowDown({ store }: StageCluster, time: Time, callMs: number, connections: number): void {
  const freeAtMs = new Array(connections).fill(0);
  store.before = () => {
    const i = freeAtMs.indexOf(Math.min(...freeAtMs));
    freeAtMs[i] = Math.max(freeAtMs[i], time.nowMs) + callMs;
    return time.wait(freeAtMs[i] - time.nowMs);
  };
}

describe('a failover to a store that cannot keep up', () => {
  const topics = Array.from({ length: 120 }, (_, i) => `topic-${i}`);

  async function failOver() {
    const stage = newStage(['east', 'west', 'north']);
    const { east, west, north, time, pass } = stage;
    for (const cluster of [east, west, north]) cluster.start();
    for (const topic of topics) east.create(topic);
    await pass(5_000);
    const replica = west.store.snapshot();
    for (const topic of topics) east.produce(topic, 'a');
    await pass(6_000);
    slowDown(west, time, 80, 4);
    west.store.restore(replica);
    const missing = () => topics.filter((topic) => west.store.data(topic).length === 0).length;
    return { ...stage, missing };
  }

  it('heals first, with no request sent twice, and passes the copies afterwards', async () => {
    const { east, west, pass, missing } = await failOver();
    const bytesBefore = east.to('west').batchBytes;
    // The 120 copies and their comparisons alone take the store 30 s.
    await pass(100_000);
    expect(missing()).toBe(0);
    expect(east.to('west').batchBytes - bytesBefore).toBe(topics.length);

    west.store.before = undefined;
    await pass(80_000);
    const deletable = topics.filter((name) => west.replication.deletableUpTo({ name, generation: 0 }) !== undefined);
    expect(deletable).toEqual(topics);
  });
});

it('many slow topics hold up a healthy topic only until they are known', async () => {
  const { east, west, time, pass } = newStage(['east', 'west']);
  const slow = Array.from({ length: 40 }, (_, i) => `slow-${i}`);
  for (const topic of [...slow, 'healthy']) east.create(topic);
  east.start();
  await pass(5_000);
  west.store.before = (call, topic) => call === 'commit' && topic !== 'healthy' && time.wait(20_000);
  for (let second = 0; second < 150; second++) {
    for (const topic of [...slow, 'healthy']) east.produce(topic, `${second}`);
    await pass(1_000);
    if (second > 90) expect(west.store.data('healthy').length).toBeGreaterThan(second - 10);
  }
});

it('late responses for slow topics do not make a healthy topic wait', async () => {
  const { east, west, time, pass } = newStage(['east', 'west']);
  const slow = Array.from({ length: 16 }, (_, i) => `slow-${i}`);
  for (const topic of [...slow, 'healthy']) east.create(topic);
  east.start();
  await pass(5_000);
  west.store.before = (call, topic) => call === 'commit' && topic !== 'healthy' && time.wait(50_000);
  for (let second = 0; second < 280; second++) {
    for (const topic of [...slow, 'healthy']) east.produce(topic, `${second}`);
    await pass(1_000);
    if (second > 20) expect(west.store.data('healthy').length).toBeGreaterThan(second - 15);
  }
});

it('on a peer with few transactions, no topic falls ever further behind', async () => {
  const stage = newStage(['east', 'west']);
  const { east, west, time, pass } = stage;
  const topics = Array.from({ length: 100 }, (_, i) => `topic-${i}`);
  for (const topic of topics) east.create(topic);
  east.start();
  await pass(5_000);
  slowDown(west, time, 25, 2);
  for (let second = 0; second < 150; second++) {
    for (const [i, topic] of topics.entries()) if (i < 10 || (i + second) % 4 === 0) east.produce(topic, 'a');
    await pass(1_000);
  }
  expect(east.peerStatus('west')?.lagMs).toBeLessThan(60_000);
});

it('quiet topics become deletable while the receiver is behind with other topics', async () => {
  const { east, west, time, pass } = newStage(['east', 'west']);
  const [busy = [], quiet = []] = [30, 100].map((count) => Array.from({ length: count }, (_, i) => `${count}-${i}`));
  for (const topic of busy) east.create(topic);
  for (const topic of quiet) west.produce(west.create(topic).name, 'a');
  for (const cluster of [east, west]) cluster.start();
  await pass(5_000);
  west.store.before = (call, topic = '') => call === 'append' && busy.includes(topic) && time.wait(600);
  for (let second = 0; second < 100; second++) {
    for (const topic of busy) east.produce(topic, 'a');
    await pass(1_000);
  }
  expect(quiet.filter((name) => west.replication.deletableUpTo({ name, generation: 0 }) === undefined)).toEqual([]);
});

it('a topic whose checks fail stays unhealthy while a new loop waits for the peer', async () => {
  const { east, west, pass } = newStage(['east', 'west']);
  east.produce(east.create('orders').name, 'a');
  east.start();
  await pass(5_000);
  west.store.before = (_, topic) => topic === 'orders' && new Promise(() => {});
  await pass(45_000);
  for (let second = 0; second < 120; second++) {
    expect(east.replication.status().health).toBe('unhealthy');
    await pass(1_000);
  }
});
