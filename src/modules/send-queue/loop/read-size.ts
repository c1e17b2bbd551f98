/** The limits of the next read of a segment. The next batches can be much larger than the last ones, and a host may ignore `maxBytes`. */

/** Only the count protects the memory then, so a read asks for at most twice as many batches as the last read has got. */
const BY_COUNT = { least: 8, most: 256, growth: 2 };
/** Each read reserves its memory, and most reads of a quiet segment find little. */
const BY_BYTES = { leastBytes: 16 * 1024, mostBatches: 8_192, growth: 4 };
/** A host that keeps a limit of one byte returns one batch, or one more with which it has noticed the excess. */
const TRIAL = { maxBatches: 32, maxBytes: 1, mostKept: 2 };

export interface ReadLimit {
  readonly maxBatches: number;
  readonly maxBytes: number;
}

/** What the readers of one store have found out about it. */
export interface ReadHabit {
  keepsMaxBytes: boolean | undefined;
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
  /** A long read makes a trial `due`. A short result has `passed`, but can also be the end of the segment, until a long read follows. */
  #trial: 'due' | 'passed' | undefined;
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
    const within = (maxBatches: number, bytes: number) => {
      const reservedBytes = Math.max(0, Math.min(roomBytes, bytes));
      return { limit: { maxBatches, maxBytes: Math.max(1, Math.floor(reservedBytes)) }, reservedBytes };
    };
    if (this.habit.keepsMaxBytes === true) {
      const wanted = Math.max(BY_BYTES.leastBytes, guessBytes, BY_BYTES.growth * (last?.bytes ?? 0));
      return within(Math.min(BY_BYTES.mostBatches, fitting), wanted);
    }
    const doubled = Math.min(BY_COUNT.most, Math.max(BY_COUNT.least, BY_COUNT.growth * (last?.count ?? 0)));
    const count = Math.min(fitting, last === undefined ? this.firstBatches : doubled);
    const usual = within(count, count * guessBytes);
    return this.#trial === 'due' && count >= TRIAL.maxBatches ? { ...usual, limit: TRIAL } : usual;
  }

  /** `limit` is from `limitFor`. */
  takeResult(limit: ReadLimit, sizes: Sizes): void {
    const { count, bytes, largest } = sizes;
    if (count > TRIAL.mostKept && bytes - TRIAL.mostKept * largest > limit.maxBytes) this.habit.keepsMaxBytes = false;
    if (limit === TRIAL) {
      this.#trial = count <= TRIAL.mostKept ? 'passed' : undefined;
      return;
    }
    const isLong = count >= TRIAL.maxBatches;
    if (isLong && this.#trial === 'passed') this.habit.keepsMaxBytes ??= true;
    this.#trial = isLong && this.habit.keepsMaxBytes === undefined ? 'due' : undefined;
    const isFull = count >= limit.maxBatches || (count > 0 && bytes + largest > limit.maxBytes);
    this.#fullReads = isFull ? this.#fullReads + 1 : 0;
    this.#last = sizes;
  }
}
