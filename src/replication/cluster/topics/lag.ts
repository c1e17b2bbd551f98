/**
 * The unconfirmed writes of one topic for one peer, by the time at which they were known. A loop that has caught up confirms them all.
 * Under steady writes it never catches up. The ends of the segments then show which positions include the writes up to a certain time.
 * All times are elapsed times of the clock.
 */
import type { SourcePosition } from '../../../modules/entry/index.js';

/** No earlier write of a segment comes after this position, or after this seal. A failover can undo a seal, which a later one then replaces. */
export type End = { readonly segmentId: number } & (
  | { readonly upTo: SourcePosition | undefined }
  | { readonly sealedAtMs: number | undefined }
);

/** One for each segment. */
export type Ends = readonly End[];

/** A peer with a higher lag is not healthy. */
export const FAR_BEHIND_MS = 60_000;
/** A loop that keeps up usually catches up within this time, which saves the calls for the ends. */
const FIRST_ENDS_MS = 300;
/** A long lag needs less precision, which keeps the list of spans short. */
const SPANS_PER_LAG = 8;

/** The writes that have become known from one time on. */
export interface Span {
  readonly sinceMs: number;
  /** A span takes writes until its ends are being read. If that read fails, a later span confirms these writes. */
  ends: Ends | 'open' | 'unknown';
  /** Its ends include each write from before this time, also those that are not known. */
  closedAtMs?: number;
  /** The segments of its writes. Undefined if a write can be in any segment. */
  segmentIds: Set<number> | undefined;
  isConfirmed: boolean;
}

export class Lag {
  /** The oldest first. */
  readonly #spans: Span[] = [];
  #isReadingEnds = false;

  /** Undefined if all writes are confirmed. */
  get sinceMs(): number | undefined {
    return this.#spans[0]?.sinceMs;
  }

  /** True if a write has become known since the last reads for these spans began. */
  get hasOpenSpan(): boolean {
    return this.#spans.at(-1)?.ends === 'open';
  }

  /** The segments of all unconfirmed writes. Undefined if a write can be in any segment. */
  get segmentIds(): ReadonlySet<number> | undefined {
    let all = new Set<number>();
    for (const { segmentIds } of this.#spans) {
      if (segmentIds === undefined) return undefined;
      all = all.union(segmentIds);
    }
    return all;
  }

  takeWrite(nowMs: number, segmentId?: number): Span {
    let span = this.#spans.at(-1);
    if (span?.ends !== 'open') {
      span = { sinceMs: nowMs, ends: 'open', segmentIds: new Set(), isConfirmed: false };
      this.#spans.push(span);
    }
    if (segmentId === undefined) span.segmentIds = undefined;
    else span.segmentIds?.add(segmentId);
    return span;
  }

  /** Returns the span with each write so far. Call it before reads that go to the end of its segments, and give it to `confirmUpTo`. */
  closeForReads(): Span | undefined {
    const last = this.#spans.at(-1);
    if (last?.ends === 'open') last.ends = 'unknown';
    return last;
  }

  confirmUpTo(span: Span): void {
    this.#confirmFirst(this.#spans.indexOf(span) + 1);
  }

  /** Returns the span whose ends should be read now. Give the result to `takeEnds`. */
  closeSpan(nowMs: number, loopSinceMs: number): Span | undefined {
    const last = this.#spans.at(-1);
    const lagMs = nowMs - (this.sinceMs ?? nowMs);
    if (last?.ends !== 'open' || this.#isReadingEnds) return undefined;
    if (nowMs - loopSinceMs < FIRST_ENDS_MS) return undefined;
    if (nowMs - last.sinceMs < Math.max(FIRST_ENDS_MS, lagMs / SPANS_PER_LAG)) return undefined;
    last.ends = 'unknown';
    last.closedAtMs = nowMs;
    this.#isReadingEnds = true;
    return last;
  }

  takeEnds(span: Span, ends: Ends | undefined, nowMs: number): void {
    this.#isReadingEnds = false;
    if (ends !== undefined) span.ends = ends;
    else if (!span.isConfirmed) this.takeWrite(nowMs);
  }

  /** Confirms the last span whose ends the peer has, and all earlier spans. Returns that span. */
  confirm(hasReached: (ends: Ends) => boolean): Span | undefined {
    const index = this.#spans.findLastIndex(({ ends }) => typeof ends === 'object' && hasReached(ends));
    const span = this.#spans[index];
    this.#confirmFirst(index + 1);
    return span;
  }

  confirmAll(): void {
    this.#confirmFirst(this.#spans.length);
  }

  #confirmFirst(count: number): void {
    for (const span of this.#spans.splice(0, count)) span.isConfirmed = true;
  }
}
