/** Limits the bytes of the batches per second. A request may overdraw the allowance, so that no batch is too large for it. */
import { TICK_MS } from '../../../modules/tasks/index.js';
import type { LinkClock } from './options.js';

export class ByteRate {
  /** For how long the rate has held requests back. */
  limitedMs = 0;
  /** The largest request, so that one request does not use up the allowance for long. */
  readonly bytesPerTick: number;
  #allowance: number;
  #atMs: number;
  #isWaiting = false;

  constructor(
    bytesPerSecond: number | undefined,
    private readonly clock: LinkClock,
    private readonly onTick: () => void,
  ) {
    this.bytesPerTick = ((bytesPerSecond ?? Number.MAX_SAFE_INTEGER) * TICK_MS) / 1000;
    this.#allowance = this.bytesPerTick;
    this.#atMs = clock.nowMs;
  }

  /** Call it only if a request waits. After the result false, `onTick` follows. */
  allowsRequest(): boolean {
    const { nowMs } = this.clock;
    const earned = ((nowMs - this.#atMs) / TICK_MS) * this.bytesPerTick;
    this.#allowance = Math.min(this.bytesPerTick, this.#allowance + earned);
    this.#atMs = nowMs;
    if (this.#allowance > 0) return true;
    if (!this.#isWaiting) this.clock.start(() => this.#waitOneTick());
    return false;
  }

  spend(bytes: number): void {
    this.#allowance -= bytes;
  }

  async #waitOneTick(): Promise<void> {
    this.#isWaiting = true;
    const sinceMs = this.clock.elapsedMs;
    await this.clock.sleep(TICK_MS);
    this.#isWaiting = false;
    this.limitedMs += this.clock.elapsedMs - sinceMs;
    this.onTick();
  }
}
