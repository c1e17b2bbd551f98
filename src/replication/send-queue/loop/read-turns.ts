/** Divides the reads of a loop into turns. A store that answers without I/O would otherwise block the process for a whole backlog. */

/** A turn reads 4,096 small batches, or 16 MiB, or makes 256 reads. */
const TURN_BYTES = 16 * 2 ** 20;
const BATCH_BYTES = TURN_BYTES / 4_096;
const READ_BYTES = TURN_BYTES / 256;

export class ReadTurns {
  #bytes = 0;
  #tickMs = 0;
  /** All segments wait for the same timer. */
  #pause: Promise<void> | undefined;

  constructor(private readonly startPause: () => Promise<void>) {}

  /** Counts a read. Returns the pause if the turn is over. */
  takeRead(batches: readonly { readonly bytes: number }[], nowMs: number): Promise<void> | undefined {
    // A tick of the clock has ended the last turn.
    if (nowMs !== this.#tickMs) this.#bytes = 0;
    this.#tickMs = nowMs;
    const bytes = batches.reduce((sum, batch) => sum + Math.max(batch.bytes, BATCH_BYTES), 0);
    this.#bytes += Math.max(bytes, READ_BYTES);
    if (this.#bytes < TURN_BYTES) return undefined;
    this.#pause ??= this.#rest();
    return this.#pause;
  }

  /** Other segments still work after the first timer is set. If that makes it due, Node.js runs it before any I/O. */
  async #rest(): Promise<void> {
    await this.startPause();
    await this.startPause();
    this.#bytes = 0;
    this.#pause = undefined;
  }
}
