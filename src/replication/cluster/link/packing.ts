/** Chooses the slices of the next request, and divides a failed request to find its fault. */
import type { FairQueue } from './fair-queue.js';
import type { Slice } from './work.js';

/** With one run for each copy, the header still stays within its limit. */
const MAX_COPIES = 2 ** 14;
/** A job up to this size adds little to the time of the requests in flight. */
export const SMALL_BYTES = 16 * 1024;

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

/** The smaller requests that replace a failed request. There are none if the request had only one job with at most one copy. */
export function halvesOf<Data>(slices: readonly Slice<Data>[]): Slice<Data>[][] {
  const [only] = slices;
  if (slices.length > 1) return [slices.slice(0, slices.length >> 1), slices.slice(slices.length >> 1)];
  return only !== undefined && only.count > 1 ? [[only.work.slice(only.bytes / 2, only.count >> 1)]] : [];
}
