/** The unconfirmed spans of one source for one segment: which to offer next, and what follows from an answer. */
import { earlier, later } from './span.js';
import type { Target } from './targets.js';

/** One read of the log. Its bytes are held until no lane has a part of it. */
export interface Read {
  readonly after: bigint;
  readonly upTo: bigint;
  readonly bytes: number;
  parts: number;
}

export interface Span<Records> {
  readonly after: bigint;
  readonly upTo: bigint;
  readonly records: Records;
  /** The position that the segment had confirmed when the span was sent. */
  readonly confirmed: bigint;
}

/** The most offers in flight. */
const FULL_DEPTH = 256;
/**
 * A segment refuses all offers after one that has overtaken another. So after a gap, a lane sends fewer and larger offers, which are
 * further apart on the link. Each confirmation adds `growth / depth` to their number, and from `until` on they are no longer joined.
 */
const JOINING = { depth: 3, growth: 0.1, until: 16 };

/** Each offer costs a transaction, and divided reads make many small ones. With so many in flight, further parts are joined. */
const SMALL_OFFERS = 4;

export class Lane<Item, Whole extends Iterable<Item>> {
  /** The number of offers without an answer. */
  inFlight = 0;
  /** How many attempts in a row have failed. */
  failures = 0;
  /** After a failure, the lane sends nothing until its owner clears this. */
  isPaused = false;
  readonly #parts: { readonly read: Read; readonly records: Whole | readonly Item[] }[] = [];
  /** How many of the parts are sent. */
  #sent = 0;
  /** After a gap or a failure, the lane waits for all answers, and then sends its parts again. */
  #mustRepeat = false;
  #depth = FULL_DEPTH;

  /** The segment has all its records up to `confirmed`. */
  constructor(
    readonly target: Target,
    public confirmed: bigint,
  ) {}

  get isEmpty(): boolean {
    return this.#parts.length === 0;
  }

  add(read: Read, records: Whole | readonly Item[]): void {
    read.parts++;
    this.#parts.push({ read, records });
  }

  /** Takes the next span that may be sent now. Reads that are not divided stay verbatim, unless offers overtake each other. */
  take(maxJoinedBytes: number, isDivided: boolean): Span<Whole | readonly Item[]> | undefined {
    const { inFlight, confirmed, failures } = this;
    const parts = this.#parts;
    if (this.#mustRepeat && inFlight === 0) {
      this.#mustRepeat = false;
      this.#sent = 0;
    }
    const start = this.#sent;
    const first = parts[start];
    if (first === undefined || this.#mustRepeat || this.isPaused) return undefined;
    if (inFlight + 1 > (failures > 0 ? 1 : this.#depth)) return undefined;
    let end = start + 1;
    const isOvertaking = this.#depth < JOINING.until;
    // A failed offer is repeated at the size of one read, because the store may have found it too large.
    if ((isOvertaking || isDivided) && failures === 0) {
      for (let { bytes } = first.read; end < parts.length; end++) {
        bytes += parts[end]?.read.bytes ?? 0;
        if (bytes > maxJoinedBytes) break;
      }
      // An offer that is not full waits for more reads, or for answers.
      if (end === parts.length && inFlight >= (isOvertaking ? 1 : SMALL_OFFERS)) return undefined;
    }
    const joined: Item[] = [];
    if (end > start + 1) for (const { records } of parts.slice(start, end)) for (const one of records) joined.push(one);
    this.#sent = end;
    this.inFlight++;
    return {
      // The reads between two parts had no record for this segment, so the span includes them.
      after: earlier(parts[start - 1]?.read.upTo ?? confirmed, first.read.after),
      upTo: (parts[end - 1] ?? first).read.upTo,
      records: end === start + 1 ? first.records : joined,
      confirmed,
    };
  }

  /** Takes the answer that the segment has all up to `has`. Returns the bytes of the reads that no lane needs any more. */
  answer({ upTo }: Span<unknown>, has: bigint): number {
    this.inFlight--;
    if (has < upTo) {
      if (!this.#mustRepeat) this.#depth = Math.max(1, Math.min(JOINING.depth, this.#depth / 2));
      this.#mustRepeat = true;
      return 0;
    }
    this.failures = 0;
    this.#depth = this.#depth < JOINING.until ? this.#depth + JOINING.growth / this.#depth : FULL_DEPTH;
    this.confirmed = later(this.confirmed, upTo);
    let bytes = 0;
    for (let part = this.#parts[0]; this.#sent > 0 && part && part.read.upTo <= upTo; part = this.#parts[0]) {
      this.#parts.shift();
      this.#sent--;
      if (--part.read.parts === 0) bytes += part.read.bytes;
    }
    return bytes;
  }

  /** Takes a failed offer. Returns true if that begins a pause; offers that fail together count once. */
  fail(): boolean {
    this.inFlight--;
    if (this.isPaused) return false;
    this.failures++;
    this.#mustRepeat = true;
    this.isPaused = true;
    return true;
  }
}
