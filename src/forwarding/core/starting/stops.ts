/** The reasons why a source cannot go on, and their reports. */

import { show } from '../../../modules/errors.js';
import type { ForwardLogResult } from '../contract/log.js';
import type { Facts, ForwardingReport } from '../contract/report.js';

export type Stop =
  | Exclude<ForwardLogResult, { readonly type: 'ended' | 'aborted' }>
  /** The source has deleted this parent before the destination had all its records. */
  | { readonly type: 'parentLost'; readonly parent: string };

export function isSameStop(stop: Stop, other: Stop | undefined): boolean {
  return other !== undefined && describeStop(stop).problem === describeStop(other).problem;
}

export function describeStop(stop: Stop): { code: ForwardingReport['code']; problem: string; facts: Facts } {
  switch (stop.type) {
    case 'trimmed': {
      const problem = `a segment needs the records after ${stop.after}, but the log is trimmed`;
      return { code: 'trimmed', problem, facts: { after: stop.after } };
    }
    case 'parentLost': {
      const problem = `the source has deleted the parent ${show(stop.parent)} before its end was copied. To accept the loss, remove it from parents`;
      return { code: 'trimmed', problem, facts: { parent: stop.parent } };
    }
    case 'ahead': {
      const problem = `the log ends before position ${stop.has}, so it needs a new name, with a startAfter just before its new records`;
      return { code: 'ahead', problem, facts: { upTo: stop.has } };
    }
    case 'unknownSource': {
      const { segmentId, startAfter: after } = stop;
      if (after === undefined) {
        const problem = `segment ${segmentId} does not know this source, and needs startAfter`;
        return { code: 'unknownSource', problem, facts: { segmentId } };
      }
      const problem = `the number of partitions has changed, so keys move. To go on, give ${after} as startAfter`;
      return { code: 'repartitioned', problem, facts: { segmentId, after } };
    }
  }
}
