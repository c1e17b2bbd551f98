/** Divides `maxBytesInFlight` among the segments that are copying. */
import type { Settings } from './settings.js';

export class Memory {
  /** The bytes of each reader: its unconfirmed batches, and the reserve for a read under way. */
  readonly #held = new Map<object, number>();
  #sum = 0;

  constructor(private readonly settings: Settings) {}

  /** A reader keeps its equal share, so a segment that is blocked holds up no other segment. The result can be negative. */
  roomFor(reader: object): number {
    const { maxBytesInFlight, maxRequestBytes, maxRequestsInFlight } = this.settings;
    const held = this.#held.get(reader) ?? 0;
    const share = maxBytesInFlight / Math.max(1, this.#held.size);
    // The next request is read while the others are in flight. Reading further ahead gains nothing.
    const useful = (maxRequestsInFlight + 1) * maxRequestBytes;
    return Math.min(useful - held, Math.max(share - held, maxBytesInFlight - this.#sum));
  }

  set(reader: object, bytes: number): void {
    this.#sum += bytes - (this.#held.get(reader) ?? 0);
    this.#held.set(reader, bytes);
  }

  remove(reader: object): void {
    this.set(reader, 0);
    this.#held.delete(reader);
  }
}
