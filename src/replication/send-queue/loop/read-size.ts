/** The limits of the next read of a segment. The next batches can be much larger than the last ones. */
import { NO_BYTE_LIMIT, type ReadHabit } from './read-habit.js';

/** If only the count protects the memory, a read asks for at most twice as many batches as the last read has got. */
const BY_COUNT = { least: 8, most: 256, growth: 2 };
/** Each read reserves its memory, and most reads of a quiet segment find little. */
const BY_BYTES = { leastBytes: 16 * 1024, mostBatches: 8_192, growth: 4 };

export interface ReadLimit {
  readonly maxBatches: number;
  readonly maxBytes: number;
}

/** The batches of one read. */
export interface Sizes {
  readonly count: number;
  readonly bytes: number;
  readonly largest: number;
}

export function sizesOf(batches: readonly { readonly bytes: number }[]): Sizes {
  let bytes = 0;
  let largest = 0;
  for (const batch of batches) {
    bytes += batch.bytes;
    largest = Math.max(largest, batch.bytes);
  }
  return { count: batches.length, bytes, largest };
}

export class ReadSize {
  #last: Sizes | undefined;
  /** The last reads in a row that have reached their limit. */
  #fullReads = 0;

  constructor(
    private readonly habit: ReadHabit,
    private readonly firstBatches: number,
  ) {}

  get hasBacklog(): boolean {
    return this.#fullReads > 1;
  }

  /** `guessBytes` is the assumed size of a batch. `reservedBytes` is the memory that the read may fill. */
  limitFor(roomBytes: number, guessBytes: number): { readonly limit: ReadLimit; readonly reservedBytes: number } {
    const last = this.#last;
    const fitting = Math.max(1, Math.floor(roomBytes / guessBytes));
    const reserve = (bytes: number): number => Math.max(0, Math.min(roomBytes, bytes));
    if (this.habit.keepsMaxBytes) {
      const reservedBytes = reserve(Math.max(BY_BYTES.leastBytes, guessBytes, BY_BYTES.growth * (last?.bytes ?? 0)));
      const maxBytes = Math.max(1, Math.floor(reservedBytes));
      return { limit: { maxBatches: Math.min(BY_BYTES.mostBatches, fitting), maxBytes }, reservedBytes };
    }
    const doubled = Math.min(BY_COUNT.most, Math.max(BY_COUNT.least, BY_COUNT.growth * (last?.count ?? 0)));
    const maxBatches = Math.min(fitting, last === undefined ? this.firstBatches : doubled);
    return { limit: { maxBatches, maxBytes: NO_BYTE_LIMIT }, reservedBytes: reserve(maxBatches * guessBytes) };
  }

  takeResult(limit: ReadLimit, sizes: Sizes): void {
    const { count, bytes, largest } = sizes;
    const isFull = count >= limit.maxBatches || (count > 0 && bytes + largest > limit.maxBytes);
    this.#fullReads = isFull ? this.#fullReads + 1 : 0;
    this.#last = sizes;
  }
}
