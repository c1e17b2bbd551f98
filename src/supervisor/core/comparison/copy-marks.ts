/**
 * Follows the destination from one comparison of the continuous audit to the next: where to read on, and which copies are late
 * duplicates.
 *
 * Invariants:
 * 1. Every copy of an entry that was not compared yet was stored after `copiesAfter`. If it is not deleted, it is after `resume`.
 * 2. An entry is compared only after the cursor has passed it. So all its copies are stored up to `seen`, and a later one is a
 *    duplicate.
 * 3. The original of a copy up to `seen` was stored before the next comparison begins. So that comparison includes it, unless it is
 *    cut short.
 */
import { hasReached, later, type SegmentPlace, type SourcePosition } from '../../../modules/entry/index.js';
import type { Segment } from '../../../modules/layout/index.js';
import type { StoredEntry } from '../replication/index.js';
import { brokerCopyIn } from './broker-copies.js';
import { copyIn } from './copies.js';
import { type Gap, gapAt } from './gaps.js';

export interface CopyMark {
  /** Up to this place, the destination may delete entries without affecting the next comparison. */
  readonly copiesAfter: SegmentPlace;
  /** The next comparison reads the destination segment after this place. */
  readonly resume: SegmentPlace;
  /** The segment was read up to this place. */
  readonly seen: SegmentPlace;
}

/** The compared entries of one source ledger. */
export interface ComparedSpan {
  readonly first: SourcePosition;
  readonly last: SourcePosition;
}

/** A second copy of an entry that an earlier comparison has covered. */
export interface LateCopy {
  readonly position: SourcePosition;
  readonly segmentId: number;
  readonly at: SourcePosition;
}

export interface CopyMarksOptions {
  readonly from: string;
  /** The marks after the last comparison, by destination segment. */
  readonly marks: ReadonlyMap<number, CopyMark>;
  /** The entries of earlier comparisons, and those of this one. */
  readonly earlier: readonly ComparedSpan[];
  readonly current: readonly ComparedSpan[];
  /** True if this comparison has not read the source to its end. */
  readonly isCut: boolean;
  /** If each partition is copied in order into the one with its number: where the comparison has ended on the source. */
  readonly reached?: ReadonlyMap<number, SegmentPlace> | undefined;
  /** A late copy of an entry in these gaps is its first one. */
  readonly gaps?: readonly Gap[] | undefined;
}

export class CopyMarks {
  /** Number of messages in late copies. */
  lateMessages = 0;
  firstLate: LateCopy | undefined;
  private readonly isEarlier: (position: SourcePosition) => boolean;
  private readonly isCurrent: (position: SourcePosition) => boolean;
  /** By segment: the last entry that was read, or the place before the first copy that the next comparison needs. */
  private readonly places = new Map<number, SegmentPlace>();
  private readonly held = new Set<number>();
  /** By partition, with `reached`: the last copy of a compared entry. */
  private readonly lastCopies = new Map<number, SourcePosition>();

  constructor(private readonly options: CopyMarksOptions) {
    this.isEarlier = isWithin(options.earlier);
    this.isCurrent = isWithin(options.current);
    for (const [segmentId, { resume }] of options.marks) this.places.set(segmentId, resume);
  }

  /** Adds an entry of the destination. Add the entries of each segment in stored order. */
  add({ segmentId }: Segment, stored: StoredEntry): void {
    const { position: at, bytes } = stored;
    const { from, marks, isCut, reached, gaps = [] } = this.options;
    const copy = copyIn(bytes, at, from);
    // A copy without a source position can be that of a later entry too.
    if (copy === undefined ? brokerCopyIn(stored, from) !== undefined : !this.isCurrent(copy.source)) {
      const isNew = !hasReached(marks.get(segmentId)?.seen, at);
      const { chunk, numMessagesInBatch = 1 } = copy?.entry.metadata ?? {};
      if (copy === undefined || !this.isEarlier(copy.source)) {
        const isPassed = copy !== undefined && hasReached(reached?.get(segmentId), copy.source);
        if ((isNew || isCut) && !isPassed) this.held.add(segmentId);
      } else if (isNew && !copy.isSentAgain && chunk === undefined && !gapAt(gaps, segmentId, copy.source)) {
        // Chunks are left out, because all chunks of a message are sent again if a segment is sealed between them.
        this.lateMessages += numMessagesInBatch;
        this.firstLate ??= { position: copy.source, segmentId, at };
      }
    } else if (copy?.isSentAgain === false && reached !== undefined && !this.held.has(segmentId))
      this.lastCopies.set(segmentId, at);
    if (!this.held.has(segmentId)) this.places.set(segmentId, at);
  }

  /**
   * Returns the mark of a segment that was read up to `end`. All that it has stored since this comparison began comes after `floor`.
   * That can be after the end of an idle segment, whose deleted ledgers would otherwise leave the next copies in doubt.
   * `kept` matters only if the comparison was cut short. `deletedUpTo` was asked after the read. With `isUnsent`, the replicator had
   * passed none of the partition's remaining entries when the comparison began.
   */
  markOf(
    segmentId: number,
    end: SegmentPlace,
    floor?: SegmentPlace,
    kept?: { readonly deletedUpTo: SegmentPlace; readonly isUnsent?: boolean },
  ): CopyMark {
    const before = this.options.marks.get(segmentId);
    const isHeld = this.held.has(segmentId);
    const read = { resume: isHeld ? this.places.get(segmentId) : end, seen: end };
    if (!this.options.isCut) return { copiesAfter: later(before?.seen, floor), ...read };
    const compared = later(before?.copiesAfter, this.lastCopies.get(segmentId));
    const known = kept?.isUnsent && !isHeld ? later(compared, floor) : compared;
    const hasReadAll = kept !== undefined && hasReached(known, kept.deletedUpTo);
    return { copiesAfter: hasReadAll ? later(known, isHeld ? read.resume : later(end, floor)) : known, ...read };
  }
}

function isWithin(spans: readonly ComparedSpan[]): (position: SourcePosition) => boolean {
  const byLedger = new Map(spans.map((span) => [span.first.ledgerId, span]));
  return ({ ledgerId, entryId }) => {
    const span = byLedger.get(ledgerId);
    return span !== undefined && span.first.entryId <= entryId && entryId <= span.last.entryId;
  };
}

/** Late duplicates are recognised for this number of source ledgers, those that were compared last. */
const MAX_SPANS = 128;

export function joinSpans(earlier: readonly ComparedSpan[], current: readonly ComparedSpan[]): readonly ComparedSpan[] {
  const byLedger = new Map(earlier.map((span) => [span.first.ledgerId, span]));
  for (const { first, last } of current) {
    const known = byLedger.get(first.ledgerId);
    byLedger.delete(first.ledgerId);
    byLedger.set(first.ledgerId, { first: known?.first ?? first, last });
  }
  return [...byLedger.values()].slice(-MAX_SPANS);
}
