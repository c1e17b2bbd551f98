import { setTimeout as sleep } from 'node:timers/promises';

const POLL_MS = 4;
const TIMEOUT_MS = 120_000;

/** All contenders are polled at the same rate. */
export async function until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
  const deadlineMs = performance.now() + TIMEOUT_MS;
  while (!(await holds())) {
    if (performance.now() > deadlineMs) throw new Error(`timeout after ${TIMEOUT_MS} ms: expected that ${what}`);
    await sleep(POLL_MS);
  }
}
