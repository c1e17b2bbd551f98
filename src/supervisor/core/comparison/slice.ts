/**
 * A long comparison takes the source in slices, so that its memory does not grow with the topic. This file sorts the entries of the
 * destination for one slice, and finds the duplicates and the disorder that span two slices.
 */
import { earliest, hasReached, type SegmentPlace, type SourcePosition } from '../../../modules/entry/index.js';
import type { Segment } from '../../../modules/layout/index.js';
import type { StoredEntry } from '../replication/index.js';
import type { Comparison } from './comparison.js';
import { type Copy, copyIn } from './copies.js';
import type { ComparedSpan } from './copy-marks.js';

/** By segment id. */
export type Places = ReadonlyMap<number, SegmentPlace>;

interface SourceSpan extends ComparedSpan {
  readonly segmentId: number;
}

export interface FinishedSlice {
  readonly spans: readonly SourceSpan[];
  /** A copy after these places of the destination is a duplicate. Undefined if first copies can still arrive. */
  readonly seen: Places | undefined;
}

export class Slice {
  private readonly spans = new Map<bigint, SourceSpan & { last: SourcePosition }>();
  private readonly earlierSpans = new Map<bigint, (SourceSpan & Pick<FinishedSlice, 'seen'>)[]>();
  /** The entries that the slice leaves to later ones are all after this place. */
  private restAfter: SegmentPlace = 'end';
  /** By destination segment: the place before the first copy that a later slice may need. */
  private readonly held = new Map<number, SegmentPlace>();

  constructor(
    private readonly comparison: Comparison,
    private readonly earlier: readonly FinishedSlice[],
    /** Where the destination ended before the ends of the source were taken. */
    private readonly endsBefore: Places,
  ) {
    for (const { spans, seen } of earlier) {
      for (const span of spans) {
        const { ledgerId } = span.first;
        this.earlierSpans.set(ledgerId, [...(this.earlierSpans.get(ledgerId) ?? []), { ...span, seen }]);
      }
    }
  }

  get isLast(): boolean {
    return this.restAfter === 'end';
  }

  get isEmpty(): boolean {
    return this.spans.size === 0;
  }

  addEntry({ segmentId }: Segment, position: SourcePosition): void {
    const span = this.spans.get(position.ledgerId);
    if (span === undefined) this.spans.set(position.ledgerId, { segmentId, first: position, last: position });
    else span.last = position;
  }

  /** Call this before the first `addCopy`. */
  endSource(reached: Places, ends: Places): void {
    for (const [segmentId, end] of ends) {
      const place = reached.get(segmentId);
      if (!hasReached(place, end)) this.restAfter = earliest(this.restAfter, place);
    }
  }

  /** Adds the entry of the destination that follows the place `before`. */
  addCopy(segment: Segment, stored: StoredEntry, before: SegmentPlace): void {
    const { comparison, held } = this;
    if (this.isLast && this.earlier.length === 0) return comparison.addCopy(segment, stored);
    const copy = copyIn(stored.bytes, stored.position, comparison.options.from);
    if (copy === undefined) return;
    const { source } = copy;
    const hasIt = (span?: SourceSpan) =>
      span !== undefined && span.first.entryId <= source.entryId && source.entryId <= span.last.entryId;
    const own = this.spans.get(source.ledgerId);
    if (hasIt(own)) return comparison.addCopy(segment, stored);
    const earlier = this.earlierSpans.get(source.ledgerId)?.find(hasIt);
    if (earlier !== undefined) return this.addEarlier(segment, copy, earlier.segmentId, earlier.seen);
    if (own !== undefined && source.entryId > own.last.entryId && !copy.isSentAgain && !comparison.isForgotten(copy))
      comparison.retention.addLater(segment, own.segmentId);
    if (held.has(segment.segmentId)) return;
    if (hasReached(this.restAfter, source)) comparison.addCopy(segment, stored);
    else held.set(segment.segmentId, before);
  }

  /** True if a destination segment has shown a copy for a later slice. */
  hasPassed(segmentId: number): boolean {
    return this.held.has(segmentId);
  }

  /** Returns where the next slice reads the destination, and what it has to know. The destination was read up to `seen`. */
  finish(seen: Places, isReplicated: boolean): { resume: Places; slices: FinishedSlice[] } {
    const resumeOf = (id: number) => (this.held.has(id) ? this.held : seen).get(id);
    const resume = new Map(
      Array.from(this.endsBefore, ([id, end]) => [id, this.isLast ? end : earliest(end, resumeOf(id))]),
    );
    const spans = [...this.spans.values()];
    // A time to live or a skip can move a cursor past entries whose copies are on their way.
    const awaited = [
      ...this.earlier.flatMap((slice) => (slice.seen === undefined ? slice.spans : [])),
      ...(isReplicated ? spans.flatMap((span) => this.withoutCopies(span) ?? []) : spans),
    ];
    const all = [...this.earlier.filter((slice) => slice.seen !== undefined), { spans, seen }];
    const isPassed = (slice: FinishedSlice) =>
      slice.seen !== undefined && [...slice.seen].every(([id, place]) => hasReached(resume.get(id), place));
    // The oldest slices become one when none of their first copies is read again.
    const joined = new Map<bigint, SourceSpan>();
    while (all[0] !== undefined && isPassed(all[0])) {
      for (const span of all.shift()?.spans ?? []) {
        const { ledgerId } = span.first;
        joined.set(ledgerId, { ...span, first: joined.get(ledgerId)?.first ?? span.first });
      }
    }
    // The awaited spans lie within the others, and the first span with an entry decides.
    const slices = [{ spans: awaited, seen: undefined }, { spans: [...joined.values()], seen: new Map() }, ...all];
    return { resume, slices };
  }

  /** The end of a span, after its last entry with a copy. */
  private withoutCopies(span: SourceSpan): SourceSpan | undefined {
    const first = this.comparison.afterLastCopy(span.first.ledgerId) ?? span.first;
    return hasReached(span.last, first) ? { ...span, first } : undefined;
  }

  private addEarlier(segment: Segment, copy: Copy, sourceId: number, seen: Places | undefined): void {
    const { comparison } = this;
    const { entry, isSentAgain, at } = copy;
    const { chunk, numMessagesInBatch = 1 } = entry.metadata;
    // All chunks of a message are sent again if a segment is sealed between them.
    if (seen === undefined || isSentAgain || chunk !== undefined) return;
    if (entry.publishedAtMs < (comparison.options.sinceMs ?? 0) || comparison.isForgotten(copy)) return;
    if (hasReached(seen.get(segment.segmentId), at)) comparison.checkEarlierCopy(segment, copy, sourceId);
    else if (!this.isReadAgain(segment, at)) comparison.counts.extra += numMessagesInBatch;
  }

  /** True if the next slice reads this entry of the destination too, and so counts it. */
  private isReadAgain({ segmentId }: Segment, at: SourcePosition): boolean {
    return this.held.has(segmentId) || (!this.isLast && !hasReached(this.endsBefore.get(segmentId), at));
  }
}
