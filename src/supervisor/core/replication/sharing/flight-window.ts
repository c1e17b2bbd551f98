/**
 * Finds how many bytes may be in flight on a path: as many as it carries in two round trips and some slack. More would only wait in
 * a queue. One prompt answer widens the window. It narrows only if all answers of a period are late, so a slow topic cannot do that.
 */

/** The narrowest window. A send with fewer bytes before it meets no queue, and so measures the round trip anew. */
const LEAST_BYTES = 32 * 1024;
/** The window grows at most by this factor in a round trip, because a short burst can pass faster than the link's rate. */
const MAX_GROWTH = 4;

/** A send, and the state of the path when it left. */
export interface Departure {
  readonly bytes: number;
  readonly atMs: number;
  readonly ahead: number;
  readonly storedBefore: number;
}

export class FlightWindow {
  inFlight = 0;
  private storedBytes = 0;
  /** When the latest of the stored sends has left. */
  private latestAtMs = Number.NEGATIVE_INFINITY;
  private roundTripMs: number | undefined;
  private period = newPeriod(Number.NEGATIVE_INFINITY);

  constructor(
    public bytes: number,
    public slackMs: number,
  ) {}

  /** The last send may exceed the window, so an entry of any size passes. */
  get hasRoom(): boolean {
    return this.inFlight < this.bytes;
  }

  /** An answer that takes longer than this is late. */
  get allowedMs(): number {
    return 2 * (this.roundTripMs ?? 0) + this.slackMs;
  }

  depart(bytes: number, atMs: number): Departure {
    const ahead = this.inFlight;
    this.inFlight += bytes;
    return { bytes, atMs, ahead, storedBefore: this.storedBytes };
  }

  /** Ends a send that says nothing about the speed of the path. */
  drop({ bytes }: Departure): void {
    this.inFlight -= bytes;
  }

  stored({ bytes, atMs, ahead, storedBefore }: Departure, nowMs: number): void {
    const { period } = this;
    const tookMs = nowMs - atMs;
    this.inFlight -= bytes;
    this.storedBytes += bytes;
    this.latestAtMs = Math.max(this.latestAtMs, atMs);
    // A much later send has overtaken this one, so it has waited for its broker and not for the path.
    if (this.latestAtMs - atMs > this.allowedMs) return;
    this.roundTripMs = Math.min(this.roundTripMs ?? tookMs, tookMs);
    const carried = Math.min(ahead + bytes, this.storedBytes - storedBefore);
    // The bytes that this send has overtaken wait for a broker, and take no room on the path.
    const overtaken = ahead + bytes - carried;
    const fitting = overtaken + carried * Math.min(MAX_GROWTH, this.allowedMs / tookMs);
    this.bytes = Math.max(this.bytes, fitting);
    period.mostFitting = Math.max(period.mostFitting, fitting);
    period.shortestMs = Math.min(period.shortestMs, tookMs);
    period.wasEmpty ||= ahead < LEAST_BYTES;
    if (nowMs - period.sinceMs < this.allowedMs) return;
    if (period.wasEmpty) this.roundTripMs = period.shortestMs;
    if (period.shortestMs > this.allowedMs) this.bytes = Math.max(LEAST_BYTES, period.mostFitting);
    this.period = newPeriod(nowMs);
  }
}

function newPeriod(sinceMs: number) {
  return { sinceMs, mostFitting: 0, shortestMs: Number.POSITIVE_INFINITY, wasEmpty: false };
}
