import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { cpuSeconds } from '../pulsar/cpu.js';

/** The CPU time of all threads of a process. The scheduler of Linux counts nanoseconds, whereas `cpuSeconds` has steps of 10 ms. */
export async function cpuMsOf(pid: number | undefined): Promise<number> {
  if (!existsSync(`/proc/${pid}/schedstat`)) return 1_000 * ((await cpuSeconds(pid)) ?? Number.NaN);
  let ns = 0;
  for (const thread of readdirSync(`/proc/${pid}/task`)) {
    ns += Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8'), 10);
  }
  return ns / 1e6;
}
