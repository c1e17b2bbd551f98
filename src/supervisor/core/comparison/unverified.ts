/** Decides how long an audit reports messages that a cluster has deleted before their comparison. */
import type { Unverified } from './audit-progress.js';

/** A report that needs no operator lasts for this time after the latest case. */
const REPORT_MS = 3_600_000;
/** A routine report ends before the alert for warnings fires, which takes 10 minutes. */
const ROUTINE_MS = 5 * 60_000;

/** An audit is late if it has compared nothing for this time after its interval. */
const LATE_MS = 5 * 60_000;

/** `waitedMs` is the time since the start of the last complete comparison. */
export function isOnTime(waitedMs: number, intervalMs: number): boolean {
  return waitedMs < intervalMs + LATE_MS;
}

/** Routine cases are reported once an hour, so a healthy topic without a retention has no lasting problem. */
export function nextUnverified(before: Unverified | undefined, found: Unverified | undefined): Unverified | undefined {
  if (found === undefined) return before;
  return found.isRoutine && before !== undefined && found.atMs - before.atMs < REPORT_MS ? before : found;
}

/** For a report that ends by itself. */
export function isOver({ atMs, isRoutine }: Unverified, nowMs: number): boolean {
  return nowMs - atMs >= (isRoutine ? ROUTINE_MS : REPORT_MS);
}
