/** Repeats a check beside the loop, until the topic closes. */
import { sleepOrAbort, systemClock, within } from '../../platform/index.js';
import type { Reporter } from './reporter.js';

/** A call that never settles must not end the checks. */
const TIMEOUT_MS = 60_000;
/** A check is reported from this failure in a row on, because a split or a moved coordinator can fail it too. */
const LASTING_FAILURES = 3;
/** In a backlog, the call of a check waits among the writes. So a late check has not failed, and is counted apart. */
const LASTING_WAITS = 3;
const OVERDUE = `a background check has not answered for ${TIMEOUT_MS / 1_000} s`;

export async function repeat(
  everyMs: number,
  check: () => Promise<void>,
  reporter: Reporter,
  closed: AbortSignal,
): Promise<void> {
  let failures = 0;
  let waits = 0;
  while (!closed.aborted) {
    try {
      if ((await within(systemClock, TIMEOUT_MS, check, closed)) === 'late') {
        waits++;
        if (waits >= LASTING_WAITS) reporter.report(OVERDUE, { code: 'callOverdue' });
      } else {
        failures = 0;
        waits = 0;
      }
    } catch (error) {
      failures++;
      if (failures >= LASTING_FAILURES) reporter.failure(error);
    }
    await sleepOrAbort(systemClock, everyMs, closed);
  }
}
