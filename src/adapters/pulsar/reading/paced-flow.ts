/** Applies a pace to the flow permits of one reader, and tells it how promptly the broker delivers. */
import type { ReadPace } from '../../../core/comparison/index.js';
import { countMessages } from '../../../core/entry/index.js';
import type { Clock } from '../../../ports/index.js';

export class PacedFlow {
  private requests = 0;
  private lastAtMs = 0;
  private longestMs = 0;

  constructor(
    private readonly pace: ReadPace,
    private readonly clock: Clock,
    private readonly maxPermits = Number.POSITIVE_INFINITY,
  ) {}

  /** Waits until the reader may ask again, and returns its permits. A broker can send a whole entry for each. */
  async next(signal: AbortSignal): Promise<number> {
    const { pace, clock } = this;
    // For the first request, the broker may have to open a ledger.
    if (this.requests++ > 1) pace.served(this.longestMs);
    // Other readers use the pace too. They can prolong the wait only once.
    for (let waits = 0; waits < 2 && pace.waitMs(clock.now()) > 0; waits++)
      await clock.sleep(pace.waitMs(clock.now()), signal);
    this.lastAtMs = clock.now();
    this.longestMs = 0;
    return Math.min(this.maxPermits, pace.entries);
  }

  received(bytes: Uint8Array): void {
    const nowMs = this.clock.now();
    this.pace.received({ messages: countMessages(bytes), bytes: bytes.length }, nowMs);
    this.longestMs = Math.max(this.longestMs, nowMs - this.lastAtMs);
    this.lastAtMs = nowMs;
  }
}
