/** Counts the calls of all stores, in clusters that are all peers of each other. */
import { expect } from 'vitest';
import { topicsOn } from './loads.js';
import type { MemoryStoreOptions } from './memory-store.js';
import { SECOND } from './operator-stage.js';
import { newStage, type StageCluster } from './stage.js';

const TOPICS = 20;
const RELEASE_MS = 90 * SECOND;

export function mesh(peers: number, options: MemoryStoreOptions<string> = {}) {
  const names = Array.from({ length: peers + 1 }, (_, i) => `cluster-${i}`);
  const stage = newStage(names, options);
  const clusters = names.map((name) => stage[name] as StageCluster);
  const [first] = clusters as [StageCluster];
  const sumOfCalls = () => clusters.reduce((sum, { store }) => sum + store.callCount, 0);

  /** The calls from the start of `work` until the end of that time. */
  async function callsWithin(ms: number, work?: () => Promise<void> | void): Promise<number> {
    const before = sumOfCalls();
    const endMs = stage.time.nowMs + ms;
    await work?.();
    await stage.time.pass(endMs - stage.time.nowMs);
    return sumOfCalls() - before;
  }

  function start(): void {
    for (const cluster of clusters) cluster.start();
  }

  return { clusters, first, start, callsWithin, pass: (ms: number) => stage.time.pass(ms) };
}

/** The calls for one write and peer until it is deletable everywhere, less those of an equally long rest. */
export async function callsForWrite(peers: number, options: MemoryStoreOptions<string>): Promise<number> {
  const { clusters, first, start, callsWithin, pass } = mesh(peers, options);
  const names = topicsOn(first, TOPICS);
  for (const name of names) first.produce(name, 'first');
  // These topics use up the budget of the polls, so that the polls cost the same with and without the writes.
  for (const { store } of clusters) for (let i = 0; i < 100; i++) store.create(`empty ${i}`);
  start();
  await pass(RELEASE_MS);
  const atRest = await callsWithin(RELEASE_MS);
  const withWrites = await callsWithin(RELEASE_MS, async () => {
    for (const name of names) {
      if (options.namesChanges) first.store.produce(name, 'second');
      else first.produce(name, 'second');
      await pass(130);
    }
  });
  for (const { store, replication, reports } of clusters) {
    for (const name of names) {
      expect(store.data(name)).toEqual(['first', 'second']);
      expect(replication.deletableUpTo({ name, generation: 0 })).toEqual(store.batches(name).at(-1)?.position);
    }
    expect(reports).toEqual([]);
  }
  return (withWrites - atRest) / TOPICS / peers;
}

/** The calls for one new topic and peer until its first batch has arrived and its progress is stored, less those of a rest. */
export async function callsForStart(peers: number): Promise<number> {
  const { clusters, first, start, callsWithin, pass } = mesh(peers);
  // These topics use up the budgets of the polls and the checks.
  for (const { store } of clusters) for (let i = 0; i < 300 / peers + 100; i++) store.create(`empty ${i}`);
  start();
  await pass(30 * SECOND);
  const names = Array.from({ length: TOPICS }, (_, i) => `topic ${i}`);
  const atRest = await callsWithin(30 * SECOND);
  const withStarts = await callsWithin(30 * SECOND, async () => {
    for (const name of names) {
      first.create(name);
      first.produce(name, 'first');
      await pass(500);
    }
  });
  for (const { store, replication } of clusters) {
    expect(names.map((name) => store.data(name))).toEqual(names.map(() => ['first']));
    expect(replication.status().health).toBe('healthy');
  }
  return (withStarts - atRest) / TOPICS / peers;
}
