/** The size of the next slice of a topic whose transactions are slow. It grows as long as their time does not come from their bytes. */
import { BACKLOG_BYTES } from './options.js';

/** If twice the bytes take this much longer, about half of the time comes from the bytes. */
const MAX_SLOWDOWN = 1.5;

export interface SlowSize {
  readonly bytes: number;
  /** The time of the last transaction that has had at most this size. */
  readonly lastMs: number;
}

/** A store that is slow for each byte must get the chance to show that. */
export const FIRST_SLOW_SIZE: SlowSize = { bytes: BACKLOG_BYTES, lastMs: Number.POSITIVE_INFINITY };

export function slowSizeAfter(
  size: SlowSize,
  slice: { readonly bytes: number; readonly count: number },
  ms: number,
): SlowSize {
  // Such a slice was on its way before the topic was found slow.
  if (slice.bytes > size.bytes && slice.count > 1) return size;
  const isSlower = ms > size.lastMs * MAX_SLOWDOWN;
  const bytes = isSlower ? Math.max(BACKLOG_BYTES, size.bytes / 2) : Math.max(size.bytes, 2 * slice.bytes);
  return { bytes, lastMs: ms };
}
