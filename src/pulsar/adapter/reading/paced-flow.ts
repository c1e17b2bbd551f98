/** Applies a pace to the flow permits of one reader, and tells it how promptly the broker delivers. */

import { countMessages } from '../../../modules/entry/index.js';
import type { ReadPace } from '../../../supervisor/core/comparison/index.js';
import type { Clock } from '../../../supervisor/ports/index.js';
import type { Consumer } from '../protocol/index.js';

/** If no entry comes for this long, a question on the same connection shows whether the broker holds it back. */
const SILENT_MS = 75;

export class PacedFlow {
  private requests = 0;
  private lastAtMs = 0;
  private longestMs = 0;
  private overtakenMs = 0;
  /** When the broker has answered the question that was asked in the present silence. */
  private answeredAtMs: number | undefined;
  /** Set while a request is being served. */
  private consumer: Consumer | undefined;
  private isWatching = false;

  constructor(
    private readonly pace: ReadPace,
    private readonly clock: Clock,
    private readonly maxPermits = Number.POSITIVE_INFINITY,
  ) {}

  /** Waits until the reader may ask again, and returns its permits. A broker can send a whole entry for each. */
  async next(consumer: Consumer | undefined, signal: AbortSignal): Promise<number> {
    const { pace, clock } = this;
    this.consumer = undefined;
    // For the first request, the broker may have to open a ledger.
    if (this.requests++ > 1) pace.served(this.longestMs, this.overtakenMs);
    // Other readers use the pace too. They can prolong the wait only once.
    for (let waits = 0; waits < 2 && pace.waitMs(clock.now()) > 0; waits++)
      await clock.sleep(pace.waitMs(clock.now()), signal);
    this.longestMs = 0;
    this.overtakenMs = 0;
    this.consumer = consumer;
    this.beginSilence(clock.now());
    return Math.min(this.maxPermits, pace.entries);
  }

  received(bytes: Uint8Array): void {
    const nowMs = this.clock.now();
    this.pace.received({ messages: countMessages(bytes), bytes: bytes.length }, nowMs);
    this.longestMs = Math.max(this.longestMs, nowMs - this.lastAtMs);
    this.overtakenMs = Math.max(this.overtakenMs, nowMs - (this.answeredAtMs ?? nowMs));
    this.beginSilence(nowMs);
  }

  private beginSilence(nowMs: number): void {
    this.lastAtMs = nowMs;
    this.answeredAtMs = undefined;
    if (this.pace.isSearching && !this.isWatching) void this.askInSilence();
  }

  private async askInSilence(): Promise<void> {
    const { clock } = this;
    const leftMs = () => this.lastAtMs + SILENT_MS - clock.now();
    this.isWatching = true;
    while (leftMs() > 0) await clock.sleep(leftMs(), new AbortController().signal);
    this.isWatching = false;
    const sinceMs = this.lastAtMs;
    await this.consumer?.lastMessageId();
    if (sinceMs === this.lastAtMs) this.answeredAtMs = clock.now();
  }
}
