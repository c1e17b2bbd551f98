/** The bytes that one destination takes without a delay. A quiet topic's message waits for the bytes before it, so more would only harm. */
import { TICK_MS } from '../../../modules/tasks/index.js';
import { CAREFUL_GROWTH, SMALL_BYTES } from './request-size.js';
import { RoundTrip } from './round-trip.js';

/** A response is late if it takes this much longer than the quickest response. */
const MAX_DELAY_MS = 2 * TICK_MS;
export const LEAST_BYTES = 2 * 1024;
/** One response changes the window by at most this factor, because its time is inexact. */
const MAX_FACTOR = 4;
const RECENT_RESPONSES = 16;

export interface SizedRequest {
  readonly bytes: number;
  /** The largest size that the request could have had. */
  readonly limit: number;
  /** The window at its start. Several requests are in flight, and their effects must not multiply. */
  readonly windowBytes: number;
  /** The bytes of the requests that were in flight at its start. */
  readonly bytesBefore: number;
}

interface Sample {
  readonly ms: number;
  readonly bytes: number;
  /** The bytes of the request and of those before it. */
  readonly loadBytes: number;
  /** The window that would have made this response just prompt. */
  readonly fittingBytes: number;
}

export class SendWindow {
  /** At least `LEAST_BYTES`. It can exceed the largest request; more requests are then in flight. */
  bytes = SMALL_BYTES;
  /** Of large requests, so it includes the destination's transaction. */
  readonly #roundTrip = new RoundTrip();
  /** At most `RECENT_RESPONSES`, the oldest first. */
  #recent: readonly Sample[] = [];

  /** The time that so many bytes need beyond the round trip, at the speed of the recent responses. A new link counts as narrow. */
  transferMs(bytes: number, roundTripMs: number): number {
    if (this.#recent.length === 0) return (bytes / SMALL_BYTES) * MAX_DELAY_MS;
    const recentMs = this.#recent.reduce((sum, { ms }) => sum + Math.max(0, ms - roundTripMs), 0);
    const recentBytes = this.#recent.reduce((sum, sample) => sum + sample.bytes, 0);
    return (bytes / recentBytes) * recentMs;
  }

  /** Returns true if the response was prompt, and its request was large enough to show that. */
  takeResponse(request: SizedRequest, elapsedMs: number, nowMs: number): boolean {
    const { bytes, limit, windowBytes, bytesBefore } = request;
    // A small request can pass the others, so its speed says nothing about theirs.
    if (!hasUsedLimit(request) && bytes < SMALL_BYTES) return false;
    const loadBytes = bytesBefore + bytes;
    const isLeast = limit <= LEAST_BYTES || this.#isSlowAtAnySize(elapsedMs, loadBytes);
    this.#roundTrip.take(elapsedMs, isLeast, nowMs);
    const delayMs = this.#roundTrip.delayOf(elapsedMs);
    const factor = fittingFactor(delayMs);
    const sample = { ms: elapsedMs, bytes, loadBytes, fittingBytes: Math.min(loadBytes, windowBytes) * factor };
    this.#recent = [...this.#recent, sample].slice(-RECENT_RESPONSES);
    if (delayMs > MAX_DELAY_MS) {
      // Chance only adds time, so the best of enough responses counts.
      const samples = this.#recent.length < RECENT_RESPONSES ? [sample] : this.#recent;
      this.bytes = Math.min(this.bytes, Math.max(LEAST_BYTES, ...samples.map(({ fittingBytes }) => fittingBytes)));
      return false;
    }
    if (hasUsedLimit(request) && Math.max(limit, loadBytes) >= windowBytes) {
      this.bytes = Math.max(this.bytes, windowBytes * growthAt(elapsedMs, delayMs));
    }
    return true;
  }

  /** True if all recent responses were late, and half of the bytes are no quicker. */
  #isSlowAtAnySize(elapsedMs: number, loadBytes: number): boolean {
    const recent = this.#recent;
    if (recent.some(({ ms }) => this.#roundTrip.delayOf(ms) <= MAX_DELAY_MS)) return false;
    return recent.some((earlier) => earlier.ms <= elapsedMs && earlier.loadBytes >= 2 * loadBytes);
  }
}

/** With large batches, even a full request can be nearly half empty. */
export function hasUsedLimit({ bytes, limit }: SizedRequest): boolean {
  return bytes > limit / 2;
}

/** The delay grows with the bytes. A short delay is too inexact to show more than twice the bytes. */
function fittingFactor(delayMs: number): number {
  return Math.min(2, Math.max(1 / MAX_FACTOR, MAX_DELAY_MS / delayMs));
}

/** The first response has no delay by definition, so the largest step needs a response that is quick as a whole. */
function growthAt(elapsedMs: number, delayMs: number): number {
  if (delayMs * MAX_FACTOR >= MAX_DELAY_MS) return CAREFUL_GROWTH;
  return elapsedMs * 2 < MAX_DELAY_MS ? MAX_FACTOR : 2;
}
