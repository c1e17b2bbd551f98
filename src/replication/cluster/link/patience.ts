/** How long a link waits for a response before it suspects that the request hangs. */
import { SLOW_MS } from '../wire/index.js';

/** By this time, the receiver knows which topic is slow, and answers the retry without it. */
export const LEAST_PATIENCE_MS = 2 * SLOW_MS;
/** A single copy or job that hangs for so long fails. */
export const HANG_MS = 30_000;
/** A response may take so many times as long as expected. */
const TOLERANCE = 3;

export function timeoutFor(expectedMs: number): number {
  return Math.min(HANG_MS, TOLERANCE * expectedMs);
}

/**
 * `dueMs` is the time for the request's bytes and the bytes before it. An earlier retry would compete with the request for a narrow
 * link. Each of the `hangs` in a row doubles the patience, because the link can be even narrower.
 */
export function patienceMs(dueMs: number, lastElapsedMs: number, hangs: number): number {
  const forBytesMs = Math.max(LEAST_PATIENCE_MS, timeoutFor(dueMs)) * 2 ** hangs;
  return Math.max(forBytesMs, timeoutFor(lastElapsedMs));
}
