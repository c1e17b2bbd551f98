/** Joins consecutive verbatim copies for one segment into a run, which has one offer however many batches it has. */
import { isRecord } from '../../modules/errors.js';
import type { RequestedCopy } from '../../modules/send-queue/index.js';

/** The offer has the position of the last batch, and the `previous` of the first batch. */
export interface Run extends Omit<RequestedCopy<unknown>, 'data'> {
  /** The number of batches. Default 1. A run without batches only moves the window, past a skipped batch. */
  readonly count?: number;
  /** The position of the first batch, if there are several. */
  readonly first?: string;
}

export function runsOf(copies: readonly RequestedCopy<unknown>[]): Run[] {
  const runs: Run[] = [];
  let start = 0;
  for (const [i, last] of copies.entries()) {
    const next = copies[i + 1];
    if (next !== undefined && continues(last, next)) continue;
    const { data: _, ...run } = copies[start] as RequestedCopy<unknown>;
    const offer = { ...run.offer, position: last.offer.position };
    runs.push(i === start ? run : { ...run, offer, count: i - start + 1, first: run.offer.position });
    start = i + 1;
  }
  return runs;
}

export function emptyRunsOf(copies: readonly RequestedCopy<undefined>[]): Run[] {
  return copies.map(({ data: _, ...run }) => ({ ...run, count: 0 }));
}

const OWN_FIELDS: readonly string[] = ['data', 'position', 'previous'];

function continues(copy: RequestedCopy<unknown>, next: RequestedCopy<unknown>): boolean {
  return next.offer.previous === copy.offer.position && isWhole(copy) && isWhole(next) && areAlike(copy, next);
}

/** The position of a part has a third number. */
function isWhole({ offer: { position, lowestHash = 0 } }: RequestedCopy<unknown>): boolean {
  return lowestHash === 0 && position.indexOf(':') === position.lastIndexOf(':');
}

/** True if two copies differ only in their own fields, so that a run loses nothing of them. */
function areAlike(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (!isRecord(a) || !isRecord(b)) return false;
  for (const field in a) if (!OWN_FIELDS.includes(field) && !areAlike(a[field], b[field])) return false;
  for (const field in b) if (!(field in a)) return false;
  return true;
}
