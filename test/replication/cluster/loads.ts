/** The loads by which the costs of a whole broker are judged. Quick tests run them with fewer topics. */
import { expect } from 'vitest';
import type { ClusterRequest } from '../../../src/replication/index.js';
import type { Time } from '../send-queue/loop/stage.js';
import { newStage, type StageCluster } from './stage.js';

const MB = 2 ** 20;

export function topicsOn(cluster: StageCluster, count: number): string[] {
  return Array.from({ length: count }, (_, i) => cluster.store.create(`topic ${i}`).name);
}

export function heldBytes(cluster: StageCluster, names: readonly string[], peer: string): number {
  const segments = names.flatMap((name) => cluster.statusOf(name, peer)?.segments ?? []);
  return segments.reduce((sum, { unconfirmedBytes }) => sum + unconfirmedBytes, 0);
}

/** The calls of all three stores are those of one cluster that sends and receives. */
export async function idleTopicsAndFailover(count: number): Promise<void> {
  const { east, west, north, pass } = newStage(['east', 'west', 'north']);
  const names = topicsOn(east, count);
  const backup = west.store.snapshot();
  for (const name of names) east.store.produce(name, 'old');
  east.start();
  await pass(150_000);
  expect(east.peerStatus('west')?.topics.caughtUp).toBe(count);
  // The lag is the time of a round of polls, which reach 35 topics in a second.
  expect(east.peerStatus('west')?.lagMs).toBeLessThanOrEqual((count / 35) * 1_000 + 500);

  const calls = () => east.store.callCount + west.store.callCount + north.store.callCount;
  const requests = () => east.to('west').requests + east.to('north').requests;
  const before = { calls: calls(), requests: requests() };
  await pass(60_000);
  expect((calls() - before.calls) / 60).toBeLessThanOrEqual(200);
  expect((requests() - before.requests) / 60).toBeLessThanOrEqual(1);

  const recent = names.filter((_, i) => i % (count / 10) === 7);
  for (const name of recent) east.produce(name, 'new');
  await pass(20_000);
  west.store.restore(backup);
  await pass(15_000);
  expect(recent.map((name) => west.store.data(name))).toEqual(recent.map(() => ['old', 'new']));
  await pass(15_000);
  expect(names.filter((name) => `${west.store.data(name)}` !== `${east.store.data(name)}`)).toEqual([]);
  expect(new Set(east.codes())).toEqual(new Set(['restored']));
}

/** Each topic gets 10 kB every few seconds. */
export async function busyTopicsAndOutage(count: number, minutes: number, everySeconds: number): Promise<void> {
  const { east, west, north, pass } = newStage(['east', 'west', 'north']);
  const names = topicsOn(east, count);
  const batch = 'x'.repeat(10_000);
  east.to('north').delayMs = 20;
  east.start();
  await pass(5_000);
  let highestLagMs = 0;
  const run = async (seconds: number) => {
    for (let second = 0; second < seconds; second++) {
      for (const [i, name] of names.entries())
        if (i % everySeconds === second % everySeconds) east.produce(name, batch);
      await pass(900);
      // The lag of a quiet topic is the time since its last look, and says nothing about the speed of the copies.
      const [slowest] = east.replication.laggingTopics({ peer: 'north', limit: 1 });
      if (slowest !== undefined) highestLagMs = Math.max(highestLagMs, slowest.lagMs ?? Infinity);
      await pass(100);
    }
  };
  await run(everySeconds);
  west.isDown = true;
  for (let minute = 0; minute < minutes; minute++) {
    const before = { requests: east.to('west').requests, reports: east.reports.length };
    await run(60);
    expect(east.to('west').requests - before.requests).toBeLessThanOrEqual(60);
    expect(east.reports.length - before.reports).toBeLessThanOrEqual(10);
    expect(heldBytes(east, names, 'west')).toBe(0);
  }

  west.isDown = false;
  east.to('west').delayMs = 100;
  for (let second = 0; east.peerStatus('west')?.topics.caughtUp !== count; second++) {
    expect(second).toBeLessThan(300);
    await pass(1_000);
    expect(heldBytes(east, names, 'west')).toBeLessThanOrEqual(32 * MB);
  }
  expect(highestLagMs).toBeLessThan(900);
  const counts = (cluster: StageCluster) => names.map((name) => cluster.store.batches(name).length);
  expect([counts(west), counts(north)]).toEqual([counts(east), counts(east)]);
}

/** The link carries 100 Mbit/s, one request after the other. Returns the most bytes that the sender has held. */
export async function quietTopicBesideBacklogs(backlogs: number, batchBytes: number): Promise<number> {
  const { east, west, pass, time } = newStage(['east', 'west']);
  const names = topicsOn(east, backlogs);
  const batch = 'x'.repeat(batchBytes);
  for (const name of names)
    for (let bytes = 0; bytes < (400 * MB) / backlogs; bytes += batchBytes) east.store.produce(name, batch);
  let freeAtMs = 0;
  east.to('west').delayMs = 20;
  east.to('west').before = ({ header, batches }: ClusterRequest<string>) => {
    const bytes = batches.reduce((sum, one) => sum + one.length, header.length);
    freeAtMs = Math.max(freeAtMs, time.nowMs) + Math.ceil(bytes / 12_500);
    return time.wait(freeAtMs - time.nowMs);
  };
  east.create('quiet');
  east.start();
  await pass(8_000);
  let mostHeld = 0;
  for (const [i, pauseMs] of [0, 300, 6_000].entries()) {
    await pass(pauseMs);
    east.produce('quiet', `${i}`);
    await pass(1_000);
    expect(west.store.data('quiet').length).toBe(i + 1);
    mostHeld = Math.max(mostHeld, heldBytes(east, names, 'west'));
  }
  expect(east.to('west').batchBytes, 'the link is full').toBeGreaterThan(0.7 * 12_500 * 17_300);
  expect(east.peerStatus('west')?.topics.copying).toBeGreaterThanOrEqual(backlogs);
  expect(
    names.filter((name) => west.store.data(name).length === 0),
    'no backlog starves',
  ).toEqual([]);
  expect(east.reports).toEqual([]);
  return mostHeld;
}

/** The store now serves one call after the other, as a busy database does. The result counts the calls that it has at a time. */
export function slowDown({ store }: StageCluster, time: Time, callsPerSecond: number): { readonly most: number } {
  const calls = { open: 0, most: 0 };
  let freeAtMs = 0;
  store.before = async (call) => {
    if (call === 'committed') return;
    calls.most = Math.max(calls.most, ++calls.open);
    freeAtMs = Math.max(freeAtMs, time.nowMs) + 1_000 / callsPerSecond;
    await time.wait(Math.ceil(freeAtMs - time.nowMs));
    calls.open--;
  };
  return calls;
}

/** The topics have writes at the start, and again later. */
export async function topicsOnSlowStore(count: number, callsPerSecond: number): Promise<void> {
  const { east, west, north, pass, time } = newStage(['east', 'west', 'north']);
  const names = topicsOn(east, count);
  const calls = slowDown(east, time, callsPerSecond);
  east.start();
  for (const batch of ['first', 'second']) {
    for (const name of names) east.produce(name, batch);
    const callsBefore = east.store.callCount;
    const isCopied = (name: string) => [west, north].every(({ store }) => store.data(name).includes(batch));
    while (!names.every(isCopied)) {
      await pass(1_000);
      // There are 32 slots. The join of each peer adds 8 calls, and the list of topics and the state add a few.
      expect(calls.most, 'the calls in the store at a time').toBeLessThanOrEqual(56);
      expect((east.store.callCount - callsBefore) / count, 'the calls for a topic').toBeLessThan(100);
    }
  }
  expect(east.reports).toEqual([]);
}
