/** The clock and the failover of a broker in virtual time. */
import { onTestFinished, vi } from 'vitest';
import type { Time } from '../../../replication/send-queue/loop/stage.js';

/** Lets the clock of the brokers follow the virtual time. A test can change `offsetMs`. */
export function followTime(time: Time, offsetMs = 1_800_000_000_000): { offsetMs: number } {
  const clock = { offsetMs };
  const now = vi.spyOn(Date, 'now').mockImplementation(() => Math.floor(time.nowMs) + clock.offsetMs);
  onTestFinished(() => now.mockRestore());
  return clock;
}

/** Replaces the rows of a store in memory. */
export function restore(rows: Map<string, string>, backup: ReadonlyMap<string, string>): void {
  rows.clear();
  for (const [key, text] of backup) rows.set(key, text);
}
