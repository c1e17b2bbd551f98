/** The number of batches that the next read of a segment asks for. The next batches can be much larger than the last ones. */

/** A read asks for at most twice as many batches as the last read has got. */
const LEAST_BATCHES = 8;
/** A host may ignore the limit in bytes. Only a host that has kept it is asked for more than a few hundred batches. */
const MOST_BATCHES = { anyHost: 256, withLimit: 8_192 };
/** A host that keeps a limit of one byte returns one batch, or one more with which it has noticed the excess. */
const TRIAL = { maxBatches: MOST_BATCHES.anyHost, maxBytes: 1, mostKept: 2 };

export interface ReadLimit {
  readonly maxBatches: number;
  readonly maxBytes: number;
}

/**
 * What is known about the limit in bytes. After the first full read, a trial is `due`. A short result has `passed`, but can also be the
 * end of the segment. Only a further full read shows that the host has `kept` the limit.
 */
type Finding = 'unknown' | 'due' | 'passed' | 'kept' | 'ignored';

export class ReadSize {
  #finding: Finding = 'unknown';
  #mostBatches: number;
  /** The last reads in a row that have got all that they asked for. */
  #fullReads = 0;

  constructor(firstBatches: number) {
    this.#mostBatches = firstBatches;
  }

  get hasBacklog(): boolean {
    return this.#fullReads > 1;
  }

  /** `guessBytes` is the assumed size of a batch. */
  limitFor(roomBytes: number, guessBytes: number): ReadLimit {
    const maxBatches = Math.max(1, Math.min(this.#mostBatches, Math.floor(roomBytes / guessBytes)));
    if (this.#finding === 'due' && maxBatches === TRIAL.maxBatches) return TRIAL;
    return { maxBatches, maxBytes: Math.max(1, Math.floor(Math.min(roomBytes, maxBatches * guessBytes))) };
  }

  /** `limit` is the result of `limitFor`. */
  takeResult(limit: ReadLimit, count: number): void {
    if (limit === TRIAL) {
      this.#finding = count <= TRIAL.mostKept ? 'passed' : 'ignored';
      return;
    }
    const isLong = count >= MOST_BATCHES.anyHost;
    if (this.#finding === 'passed') this.#finding = isLong ? 'kept' : 'unknown';
    else if (this.#finding === 'unknown' && isLong) this.#finding = 'due';
    this.#fullReads = count >= limit.maxBatches ? this.#fullReads + 1 : 0;
    const most = this.#finding === 'kept' ? MOST_BATCHES.withLimit : MOST_BATCHES.anyHost;
    this.#mostBatches = Math.min(most, Math.max(LEAST_BATCHES, 2 * count));
  }
}
