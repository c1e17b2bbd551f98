import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type { StageCluster } from '../../test/replication/cluster/stage.js';
import type { Row } from '../harness.js';

export function topicNames(count: number): string[] {
  return Array.from({ length: count }, (_, i) => `topic-${i}`);
}

/** The heap after a garbage collection. */
export function liveHeapBytes(): number {
  setFlagsFromString('--expose-gc');
  runInNewContext('gc')();
  return process.memoryUsage().heapUsed;
}

/** The CPU time of this process during `work`, with the threads of its garbage collector. */
export async function cpuNsOf(work: () => Promise<unknown>): Promise<number> {
  const before = process.cpuUsage();
  await work();
  const { user, system } = process.cpuUsage(before);
  return (user + system) * 1_000;
}

/** Lets virtual time pass in steps until the condition holds, and returns how long that took. */
export async function timeUntil(
  stage: { pass(ms: number): Promise<void> },
  condition: () => boolean,
  stepMs = 500,
): Promise<number> {
  for (let ms = 0; ms <= 3_600_000; ms += stepMs) {
    if (condition()) return ms;
    await stage.pass(stepMs);
  }
  throw new Error(`this has not become true within an hour: ${condition}`);
}

/** Throws unless the peer has as many batches as the source. */
export function checkCopied(source: StageCluster, peer: StageCluster, topics: readonly string[]): void {
  for (const topic of topics) {
    const [writes, copies] = [source.store.batches(topic).length, peer.store.batches(topic).length];
    if (copies !== writes) throw new Error(`${peer.name} has ${copies} of the ${writes} batches of ${topic}`);
  }
}

/** The longest time from the write of a batch to its copy. */
export function longestDelayMs(source: StageCluster, peer: StageCluster, topics: readonly string[]): number {
  checkCopied(source, peer, topics);
  let longestMs = 0;
  for (const topic of topics) {
    const [writes, copies] = [source.store.batches(topic), peer.store.batches(topic)];
    for (const [i, copy] of copies.entries()) longestMs = Math.max(longestMs, copy.atMs - (writes[i]?.atMs ?? 0));
  }
  return longestMs;
}

/** A time is in nanoseconds. A `goal` of 0 means that there is none. */
export function goalRow(measure: string, value: number, goal: number, unit?: Row['unit']): Row {
  const against = goal === 0 ? '' : 'goal';
  return { measure: `cluster, ${measure}`, against, ns: value, otherNs: goal, ...(unit && { unit }) };
}
