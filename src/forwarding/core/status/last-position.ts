/** Asks a log where it ends. */
import type { LogDescription } from '../contract/log.js';
import { checkPosition } from '../contract/span.js';
import type { Run } from '../running/run.js';
import type { Progress } from './progress.js';

/** Notes the result in `progress`. Returns undefined if the log has no `lastPosition`. */
export async function askLastPosition(run: Run, log: LogDescription, progress: Progress): Promise<bigint | undefined> {
  if (log.lastPosition === undefined) return undefined;
  const last = checkPosition('lastPosition', await run.insist('lastPosition', () => log.lastPosition?.()));
  progress.takeLastPosition(last);
  return last;
}
