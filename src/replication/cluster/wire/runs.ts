/** Consecutive copies for one segment, as a job names them. */
import { formatSourcePosition } from '../../../modules/entry/index.js';
import type { RequestedCopy } from '../../send-queue/index.js';
import type { CopyRun } from '../../send-queue/internal.js';

/** The offer has the position of the last batch, and the `previous` and `lowestHash` of the first batch. */
export interface Run extends Omit<RequestedCopy<unknown>, 'data'> {
  /** The number of batches. Default 1. A run without batches only moves the window, past a skipped batch. */
  readonly count?: number;
  /** The position of the first batch, if there are several. */
  readonly first?: string;
  /** In a job with an audience: the position of each batch, if there are several. */
  readonly positions?: readonly (string | number)[];
}

export function runOf({ batches, ...run }: CopyRun<unknown>): Run {
  const last = batches.at(-1);
  if (last === undefined) return { ...run, count: 0 };
  if (batches.length === 1) return run;
  const offer = { ...run.offer, position: formatSourcePosition(last.position) };
  return { ...run, offer, count: batches.length, first: run.offer.position };
}
