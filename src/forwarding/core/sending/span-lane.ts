/** The unconfirmed spans of one source for one segment: which to offer next, and what follows from an answer. */

import { Fifo } from '../../../modules/fifo.js';
import { earlier, later } from '../contract/span.js';
import type { Target } from '../placing/targets.js';

/** One read of the log. Its bytes are held until no lane has a part of it. */
export interface Read {
  readonly after: bigint;
  readonly upTo: bigint;
  readonly bytes: number;
}

/** The records of a read that belong to one lane. */
interface Part<Records> {
  readonly read: Read;
  readonly records: Records;
  /** The size that counts toward `maxJoinedBytes`. */
  readonly bytes: number;
}

export interface Span<Records> {
  readonly after: bigint;
  readonly upTo: bigint;
  readonly records: Records;
  /** The sum of the sizes of its parts. */
  readonly bytes: number;
  /** The sum of the whole reads that its parts come from, which no wrong guess can exceed. */
  readonly readBytes: number;
  /** True if it has more than one part. */
  readonly isJoined: boolean;
  /** The position that the segment had confirmed when the span was sent. */
  readonly confirmed: bigint;
}

type State =
  /** New parts go out while earlier offers are in flight. */
  | 'sending'
  /** After a gap or a pause: the lane waits for all answers, and then sends all its parts again. */
  | 'rewinding'
  /** After a failure: the lane sends nothing until `resume`. */
  | 'paused';

/** The most offers in flight. */
const FULL_DEPTH = 256;
/**
 * A segment refuses all offers after one that has overtaken another. So after a gap, a lane sends fewer and larger offers, which are
 * further apart on the link. It does so for `first` confirmations, and for `again` if the gap soon follows another.
 */
const JOINING = { depth: 3, growth: 0.1, first: 4, again: 1024 };
/** Each offer costs a transaction, and divided reads make many small ones. With so many in flight, further parts are joined. */
const SMALL_OFFERS = 4;

export class SpanLane<Item, Whole extends Iterable<Item>> {
  #state: State = 'sending';
  /** The segment has all its records up to here. It never falls. */
  #confirmed: bigint;
  /** The parts that are not confirmed, in the order of their reads. */
  readonly #parts = new Fifo<Part<Whole | readonly Item[]>>();
  /** How many of the first parts are sent since the last rewind: 0 to their number. */
  #sent = 0;
  /** The sum of the other parts. Adding them up for each new read would take quadratic time. */
  #unsentBytes = 0;
  /** The number of offers without an answer. While it is not 0, the lane does not rewind. */
  #inFlight = 0;
  /** The limit of `inFlight`: 1 to `FULL_DEPTH`. It falls at a gap, and rises with each confirmation. */
  #depth = FULL_DEPTH;
  /** How many attempts in a row have failed. While it is not 0, the lane sends one part at a time. */
  #failures: number;
  /** False while all those failures are of earlier pipelines. */
  #hasFailedHere = false;
  /** The number of confirmations since the last gap. Parts are joined while it is below `joinFor`. */
  #sinceGap = Number.POSITIVE_INFINITY;
  #joinFor = 0;

  constructor(
    readonly target: Target,
    confirmed: bigint,
    failures: number,
  ) {
    this.#failures = failures;
    this.#confirmed = confirmed;
  }

  get confirmed(): bigint {
    return this.#confirmed;
  }

  get inFlight(): number {
    return this.#inFlight;
  }

  get failures(): number {
    return this.#failures;
  }

  get isOnTrial(): boolean {
    return this.#failures > 0 && !this.#hasFailedHere && this.holdsReads;
  }

  /** The first read of which the segment has not confirmed its part. */
  get oldest(): Read | undefined {
    return this.#parts.first?.read;
  }

  /** False if the lane has only empty spans. */
  get holdsReads(): boolean {
    return this.#parts.some(({ read }) => read.bytes > 0);
  }

  add(part: Part<Whole | readonly Item[]>): void {
    this.#parts.push(part);
    this.#unsentBytes += part.bytes;
  }

  /** Lets each part that the lane has now count as its whole read. */
  countWholeReads(): void {
    for (const part of this.#parts.takeAll()) this.#parts.push({ ...part, bytes: part.read.bytes });
    this.#countUnsent();
  }

  /** Takes the next span that may be sent now. Reads that are not divided stay verbatim, unless offers overtake each other. */
  take(maxJoinedBytes: number, isDivided: boolean): Span<Whole | readonly Item[]> | undefined {
    const parts = this.#parts;
    if (this.#state === 'rewinding' && this.#inFlight === 0) {
      this.#state = 'sending';
      this.#sent = 0;
      this.#countUnsent();
    }
    const start = this.#sent;
    const first = parts.at(start);
    if (first === undefined || this.#state !== 'sending') return undefined;
    if (this.#inFlight + 1 > (this.#failures > 0 ? 1 : this.#depth)) return undefined;
    let end = start + 1;
    const isOvertaking = this.#sinceGap < this.#joinFor;
    // A failed offer is repeated at the size of one read, because the store may have found it too large.
    if ((isOvertaking || isDivided) && this.#failures === 0) {
      // An offer that is not full waits for more reads, or for answers.
      const isFull = end < parts.size && this.#unsentBytes > maxJoinedBytes;
      if (!isFull && this.#inFlight >= (isOvertaking ? 1 : SMALL_OFFERS)) return undefined;
      for (let { bytes } = first; end < parts.size; end++) {
        bytes += parts.at(end)?.bytes ?? 0;
        if (bytes > maxJoinedBytes) break;
      }
    }
    const joined: Item[] = [];
    let bytes = 0;
    let readBytes = 0;
    for (const part of parts.slice(start, end)) {
      bytes += part.bytes;
      readBytes += part.read.bytes;
      if (end > start + 1) for (const record of part.records) joined.push(record);
    }
    this.#sent = end;
    this.#unsentBytes -= bytes;
    this.#inFlight++;
    return {
      // The reads between two parts had no record for this segment, so the span includes them.
      after: earlier(parts.at(start - 1)?.read.upTo ?? this.#confirmed, first.read.after),
      upTo: (parts.at(end - 1) ?? first).read.upTo,
      records: end === start + 1 ? first.records : joined,
      bytes,
      readBytes,
      isJoined: end > start + 1,
      confirmed: this.#confirmed,
    };
  }

  /** Takes the answer that the segment has all up to `has`. Returns the reads that this lane no longer needs. */
  answer({ upTo }: Span<unknown>, has: bigint): Read[] {
    this.#inFlight--;
    if (has < upTo) {
      if (this.#state === 'sending') this.#slowDown();
      return [];
    }
    this.#failures = 0;
    const growth = ++this.#sinceGap < this.#joinFor ? JOINING.growth / this.#depth : 1;
    this.#depth = Math.min(FULL_DEPTH, this.#depth + growth);
    this.#confirmed = later(this.#confirmed, upTo);
    const reads: Read[] = [];
    for (let read = this.oldest; this.#sent > 0 && read && read.upTo <= upTo; read = this.oldest) {
      this.#parts.shift();
      this.#sent--;
      reads.push(read);
    }
    return reads;
  }

  /** Takes a failed offer. Returns true if that begins a pause; offers that fail together count once. */
  fail(): boolean {
    this.#inFlight--;
    if (this.#state === 'paused') return false;
    this.#state = 'paused';
    this.#failures++;
    this.#hasFailedHere = true;
    return true;
  }

  resume(): void {
    this.#state = 'rewinding';
  }

  #countUnsent(): void {
    const unsent = this.#parts.slice(this.#sent, this.#parts.size);
    this.#unsentBytes = unsent.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  #slowDown(): void {
    const recurs = this.#sinceGap < this.#joinFor + FULL_DEPTH;
    this.#joinFor = recurs ? JOINING.again : JOINING.first;
    this.#sinceGap = 0;
    this.#depth = Math.max(1, Math.min(JOINING.depth, this.#depth / 2));
    this.#state = 'rewinding';
  }
}
