/** Measures what the program costs while its topics have no traffic. */
import { execFileSync } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { cpuSeconds } from './cpu.js';
import { type ReplicatorOptions, ReplicatorProcess } from './replicator-process.js';

export const NAMESPACE = 'public/idle';
const START_LIMIT_MS = 3_600_000;
/** V8 gives memory back within this time. */
export const SETTLE_MS = 45_000;
/** The work at rest is spread evenly, or repeats every minute. */
export const MEASURED_MS = 60_000;

export function topicCount(text: string): number {
  const count = Number(text);
  if (Number.isSafeInteger(count) && count >= 1) return count;
  throw new Error(`${text}: the number of topics must be an integer from 1`);
}

export function startSleeping(count: number, options: ReplicatorOptions): readonly ReplicatorProcess[] {
  const settingsOf = (i: number) => ({ name: `bench-${i}`, sleepAfterSeconds: '1m', ...options.settings });
  return Array.from({ length: count }, (_, i) => new ReplicatorProcess({ ...options, settings: settingsOf(i) }));
}

/** Waits until every topic has run in both directions, and sleeps. Returns the seconds that this took. */
export async function untilAllSleep([program]: readonly ReplicatorProcess[], topics: number): Promise<number> {
  for (const begunAtMs = performance.now(); ;) {
    await sleep(Math.max(500, topics / 20));
    const proven = (await program?.status('?limit=0').catch(() => undefined))?.totals?.unlisted.upToDate;
    const ms = performance.now() - begunAtMs;
    if (proven === 2 * topics) return ms / 1_000;
    if (ms > START_LIMIT_MS) throw new Error(`only ${proven} of ${2 * topics} directions sleep:\n${program?.log}`);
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
