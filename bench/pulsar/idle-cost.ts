/** Measures what the program costs while its topics have no traffic. */
import { execFileSync } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { cpuSeconds } from './cpu.js';
import type { ReplicatorProcess } from './replicator-process.js';

export const NAMESPACE = 'public/idle';
export const START_LIMIT_MS = 1_200_000;
/** The warm-up time and the measurement time. Each spans the longest polling interval of an idle topic. */
export const SETTLE_MS = 330_000;
export const MEASURED_MS = 300_000;

export function topicCount(text: string): number {
  const count = Number(text);
  if (Number.isSafeInteger(count) && count >= 1) return count;
  throw new Error(`${text}: the number of topics must be an integer from 1`);
}

/** Waits until every topic is replicated in both directions. The status of many topics is large, so it is read less often. */
export async function untilAllRun(
  program: ReplicatorProcess,
  topics: number,
  firstDelayMs = 3 * Math.max(1_000, topics),
): Promise<void> {
  const endMs = performance.now() + START_LIMIT_MS;
  for (let delayMs = firstDelayMs; ; delayMs = 3 * Math.max(1_000, topics)) {
    await sleep(delayMs);
    const status = await program.status().catch(() => undefined);
    const segments = (status?.topics ?? []).flatMap(({ directions }) => directions.flatMap((one) => one.segments));
    const running = segments.filter(({ state }) => state === 'running').length;
    if (running === 2 * topics) return;
    if (performance.now() > endMs) {
      throw new Error(
        `only ${running} of ${2 * topics} segments run after ${START_LIMIT_MS / 1_000} s:\n${program.log}`,
      );
    }
  }
}

/** Measures the CPU usage of each process, in percent of one core. It is NaN if it is unknown. */
export async function usage(pids: readonly (number | undefined)[], ms: number): Promise<readonly number[]> {
  const begun = await Promise.all(pids.map(cpuSeconds));
  await sleep(ms);
  const ended = await Promise.all(pids.map(cpuSeconds));
  return ended.map((seconds = Number.NaN, i) => ((seconds - (begun[i] ?? Number.NaN)) / ms) * 100_000);
}

export function residentMb(pid: number | undefined): number {
  return Number(execFileSync('ps', ['-o', 'rss=', '-p', String(pid)], { encoding: 'utf8' })) / 1_000;
}
