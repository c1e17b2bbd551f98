/** Chooses the slices of the next request, and divides a failed request to find its fault. */
import { SMALL_BYTES } from '../../send-queue/internal.js';
import { MAX_JOBS, SLOW_MS } from '../wire/index.js';
import type { FairQueue } from './fair-queue.js';
import type { Slice } from './work.js';

/** With one run for each copy, the header still stays within its limit. */
const MAX_COPIES = 2 ** 14;
/** Each job costs the peer at least one call of its store. */
export const MOST_JOBS = MAX_JOBS / 4;
/** A receiver works on so many topics at a time. */
const LEAST_JOBS = 8;

export interface Packed<Data> {
  readonly slices: readonly Slice<Data>[];
  /** True if the limit on bytes has kept something out. */
  readonly isFull: boolean;
}

/** Takes jobs from the queue in their turns. The first slice may exceed the limit. With `onlySmall`, it stops at a large job. */
export function pack<Data>(
  queue: FairQueue<Data>,
  maxBytes: number,
  maxJobs: number,
  onlySmall: boolean,
): Packed<Data> {
  const slices: Slice<Data>[] = [];
  let bytes = 0;
  let copies = 0;
  for (let work = queue.peek(); work !== undefined; work = queue.peek()) {
    if (slices.length === maxJobs) {
      queue.takeCrowd(maxJobs);
      break;
    }
    const travelsAlone = work.hasCopies && work.flow.isSuspect;
    if (travelsAlone && slices.length > 0) break;
    if ((onlySmall && work.bytes > SMALL_BYTES) || copies === MAX_COPIES) break;
    const room = maxBytes - bytes;
    const slowBytes = work.flow.slowSize?.bytes ?? Number.POSITIVE_INFINITY;
    const slice = work.slice(Math.min(room, slowBytes), MAX_COPIES - copies);
    if (slices.length > 0 && bytes + slice.bytes > maxBytes) return { slices, isFull: true };
    queue.serve(slice);
    slices.push(slice);
    bytes += slice.bytes;
    copies += slice.count;
    const isFull = (slice.bytes < work.bytes && slowBytes >= room) || bytes > maxBytes;
    if (isFull || travelsAlone) return { slices, isFull };
  }
  return { slices, isFull: false };
}

/**
 * The limit for the jobs of the next request, after a response to `jobs` jobs. The response waits for all of them. A request that a slow
 * store keeps for too long seems to hang, and its retry would only add to the work of that store.
 */
export function maxJobsAfter(maxJobs: number, jobs: number, delayMs: number): number {
  const fitting = Math.floor(jobs * Math.min(2, SLOW_MS / delayMs));
  if (delayMs < SLOW_MS) return Math.min(MOST_JOBS, Math.max(maxJobs, fitting));
  // A single job is slow for another reason than the number of jobs.
  return jobs === 1 ? maxJobs : Math.max(LEAST_JOBS, Math.min(maxJobs, fitting));
}

/** The smaller requests that replace a failed request. There are none if the request had only one job with at most one copy. */
export function halvesOf<Data>(slices: readonly Slice<Data>[]): Slice<Data>[][] {
  const [only] = slices;
  if (slices.length > 1) return [slices.slice(0, slices.length >> 1), slices.slice(slices.length >> 1)];
  return only !== undefined && only.count > 1 ? [[only.work.slice(only.bytes / 2, only.count >> 1)]] : [];
}
