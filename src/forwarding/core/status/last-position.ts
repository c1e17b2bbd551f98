/** Asks a log where it ends. */
import type { LogDescription } from '../contract/log.js';
import { checkPosition } from '../contract/span.js';
import type { ForwardingRun } from '../running/forwarding-run.js';
import type { SourceProgress } from './source-progress.js';

/** Notes the result in `progress`. Returns undefined if the log has no `lastPosition`. */
export async function askLastPosition(
  run: ForwardingRun,
  log: LogDescription,
  progress: SourceProgress,
): Promise<bigint | undefined> {
  if (log.lastPosition === undefined) return undefined;
  const last = checkPosition('lastPosition', await run.insist('lastPosition', () => log.lastPosition?.()));
  progress.takeLastPosition(last);
  return last;
}
