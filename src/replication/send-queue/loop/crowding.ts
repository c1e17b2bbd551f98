/**
 * Decides whether small requests of one segment may overlap. That saves the wait for a response on a long link. But each request costs the
 * destination a transaction, so before a slow store they would only queue up. The copies then wait here instead, where they are joined.
 */
import { TICK_MS } from '../../../modules/tasks/index.js';
import type { Distance } from './shared.js';

/** No usual link takes longer. */
export const LONGEST_TRIP_MS = 500;
/** After a prompt response, so many more requests may be in flight than were before that request. */
const GROWTH = 3;
/** Each try delays some copies, so the pause grows if the requests soon queue up again. */
const PAUSE = { leastMs: 5_000, growth: 4, mostMs: 3_600_000 };

export class Crowding {
  /** The requests that may be in flight. */
  #allowed = 1;
  #pause = { ms: 0, untilMs: 0 };

  constructor(private readonly distance: Distance) {}

  /** `oldestMs` is the start of the oldest request in flight. */
  allowsOverlap(inFlight: number, oldestMs: number, nowMs: number): boolean {
    return inFlight < this.#allowed && nowMs >= this.#pause.untilMs && !this.#isLate(nowMs - oldestMs);
  }

  /** `before` counts the requests that were in flight at the start of a small request. */
  takeResponse(elapsedMs: number, before: number, nowMs: number): void {
    const isLate = this.#isLate(elapsedMs);
    this.#allowed = isLate ? 1 : before + GROWTH;
    const { ms, untilMs } = this.#pause;
    if (!isLate || before === 0 || nowMs < untilMs) return;
    const nextMs = nowMs - untilMs < ms ? Math.min(PAUSE.mostMs, ms * PAUSE.growth) : PAUSE.leastMs;
    this.#pause = { ms: nextMs, untilMs: nowMs + nextMs };
  }

  /** `elapsedMs` counts whole ticks. */
  #isLate(elapsedMs: number): boolean {
    const tripMs = Math.min(LONGEST_TRIP_MS, this.distance.roundTripMs ?? 0);
    return elapsedMs > Math.ceil(tripMs / TICK_MS + 1 / 2) * TICK_MS;
  }
}
