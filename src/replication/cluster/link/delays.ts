/** Finds the part of a delay that the bytes of a request have caused. The distance to the peer and chance cause the rest. */
import { TICK_MS } from '../../../modules/tasks/index.js';

/** A request may take this much longer than the quickest request. */
export const MAX_DELAY_MS = 2 * TICK_MS;
const RECENT_RESPONSES = 16;

export interface TimedResponse {
  readonly ms: number;
  /** The bytes of the request and of those before it. */
  readonly loadBytes: number;
  /** The size of a request that this response speaks for. */
  readonly bytes: number;
}

export class Delays {
  /** The time of a request that has not waited for other bytes. */
  #baseMs = Number.POSITIVE_INFINITY;
  readonly #recent: TimedResponse[] = [];

  /** The largest size that one of the recent responses has shown to be quick. Chance only adds time, so the best of them counts. */
  get provenBytes(): number {
    if (this.#recent.length < RECENT_RESPONSES) return 0;
    return Math.max(...this.#recent.map(({ bytes, ms }) => fittingBytes(bytes, this.#delayOf(ms))));
  }

  /** Returns the delay of a response. `isLeast` says that no request could be smaller. */
  take(response: TimedResponse, isLeast: boolean): number {
    const { ms } = response;
    // If even the smallest requests are slow, the way to the peer has become longer.
    this.#baseMs = isLeast ? ms : Math.min(this.#baseMs, ms);
    this.#remember(response);
    return this.#delayOf(ms);
  }

  #remember(response: TimedResponse): void {
    const recent = this.#recent;
    if (recent.push(response) <= RECENT_RESPONSES) return;
    recent.shift();
    // The way has also become longer if all requests are slow, and half of the bytes are no quicker.
    const leastMs = Math.min(...recent.map(({ ms }) => ms));
    const isSlow = this.#delayOf(leastMs) > MAX_DELAY_MS;
    if (isSlow && recent.some(({ ms, loadBytes }) => ms <= response.ms && loadBytes >= 2 * response.loadBytes)) {
      this.#baseMs = leastMs;
    }
  }

  #delayOf(ms: number): number {
    return Math.max(0, ms - this.#baseMs);
  }
}

/** The bytes that the link carries within the allowed delay. A short delay is too inexact to show more than twice the bytes. */
export function fittingBytes(bytes: number, delayMs: number): number {
  return bytes * Math.min(2, MAX_DELAY_MS / delayMs);
}
