/** Repeats a check beside the loop, until the topic closes. */
import { orAborted, sleepOrAbort, systemClock, withTimeLimit } from '../../platform/index.js';
import type { Reporter } from './reporter.js';

/** A call that never settles must not end the checks. */
const TIMEOUT_MS = 60_000;
/** A check is reported from this failure in a row on, because a split or a moved coordinator can fail it too. */
const LASTING_FAILURES = 3;

export async function repeat(
  everyMs: number,
  check: () => Promise<void>,
  reporter: Reporter,
  closed: AbortSignal,
): Promise<void> {
  let failures = 0;
  while (!closed.aborted) {
    try {
      await withTimeLimit(systemClock, TIMEOUT_MS, (timeout) => orAborted(orAborted(check(), closed), timeout));
      failures = 0;
    } catch (error) {
      failures++;
      if (failures >= LASTING_FAILURES) reporter.failure(error);
    }
    await sleepOrAbort(systemClock, everyMs, closed);
  }
}
