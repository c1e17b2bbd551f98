/** The reasons why a source cannot go on, and their reports. */
import type { Run } from '../running/run.js';

export type Stop =
  | { readonly type: 'trimmed'; readonly after: bigint }
  | { readonly type: 'ahead'; readonly has: bigint }
  | {
      readonly type: 'unknownSource';
      readonly segmentId: number;
      readonly cause?: 'repartitioned';
      readonly startAfter?: bigint;
    };

export function stopRun(run: Run, stop: Stop): void {
  if (stop.type === 'trimmed') {
    const { after } = stop;
    return run.stop('trimmed', `a segment needs the records after ${after}, but the log is trimmed`, { after });
  }
  if (stop.type === 'ahead')
    return run.stop('ahead', `the log ends before position ${stop.has}, so it needs a new name`, { upTo: stop.has });
  const { segmentId, startAfter: after } = stop;
  if (after === undefined)
    return run.stop('unknownSource', `segment ${segmentId} does not know this source, and needs startAfter`, {
      segmentId,
    });
  const problem = `the number of partitions has changed, so keys move. To go on, give ${after} as startAfter`;
  run.stop('repartitioned', problem, { segmentId, after });
}
