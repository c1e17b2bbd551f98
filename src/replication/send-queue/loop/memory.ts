/** Divides `maxBytesInFlight` among the segments that are copying. */
import type { Settings } from './settings.js';

/** The reader of a segment. */
export interface MemoryUser {
  readonly heldBytes: number;
  readonly hasBacklog: boolean;
  /** A call of `mayRead` that has returned false would now return true. */
  onRoom(): void;
}

export interface Memory {
  /** The limit and the assumed size of a batch, for the first read of a reader. */
  readonly firstRead: { readonly maxBatches: number; readonly guessBytes: number };
  /** How much more the reader may hold. The result can be negative. */
  roomFor(reader: MemoryUser): number;
  mayRead(reader: MemoryUser, batchBytes: number): boolean;
  /** Decides on the first batch of a read. If it returns false, the reader drops the result, and waits for `mayRead`. */
  mayKeep(reader: MemoryUser, batchBytes: number): boolean;
  /** The reader has taken what it keeps of a read. */
  endRead(reader: MemoryUser): void;
  /** Takes the bytes of a reader: its unconfirmed batches, and the reserve for a read under way. */
  set(reader: MemoryUser, bytes: number): void;
  remove(reader: MemoryUser): void;
}

/** Suits the segments of one topic. Each of them can always read one batch, so no segment waits for another. */
export class EqualShares implements Memory {
  readonly firstRead = { maxBatches: 8, guessBytes: 256 * 1024 };
  readonly #held = new Map<object, number>();
  #sum = 0;

  constructor(private readonly settings: Settings) {}

  /** A reader keeps its equal share, so a segment that is blocked holds up no other segment. */
  roomFor(reader: object): number {
    const { maxBytesInFlight } = this.settings;
    const held = this.#held.get(reader) ?? 0;
    const share = maxBytesInFlight / Math.max(1, this.#held.size);
    return Math.max(share - held, maxBytesInFlight - this.#sum);
  }

  mayRead(reader: MemoryUser, batchBytes: number): boolean {
    return reader.heldBytes === 0 || this.roomFor(reader) >= batchBytes;
  }

  mayKeep(): boolean {
    return true;
  }

  endRead(): void {}

  set(reader: object, bytes: number): void {
    this.#sum += bytes - (this.#held.get(reader) ?? 0);
    this.#held.set(reader, bytes);
  }

  remove(reader: object): void {
    this.set(reader, 0);
    this.#held.delete(reader);
  }
}
