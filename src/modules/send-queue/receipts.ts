/**
 * Remembers the last copy that each segment of the destination must have. The first offer after a start names that copy. So a segment
 * that has lost it answers `gap`, and does not take the next batch.
 */
import { isAfter, later, type SourcePosition } from '../entry/index.js';
import { equalRanges, type HashRange } from '../ring/index.js';

/** A segment in a view of the destination. */
export interface ShownSegment {
  readonly segmentId: number;
  readonly range: HashRange;
  readonly watermark: SourcePosition | undefined;
}

interface Receipt extends ShownSegment {
  /** The last copy up to the cursor. The queue could not send it again. */
  passed: SourcePosition | undefined;
}

export class Receipts {
  /** It keeps sealed segments, because a host may start with an old view. */
  readonly #bySegment = new Map<number, Receipt>();

  /** Takes a confirmed copy of the batch that the cursor passes. */
  takeCopy(segmentId: number, position: SourcePosition): void {
    const receipt = this.#bySegment.get(segmentId);
    if (receipt !== undefined) receipt.passed = position;
  }

  /** Returns the `previous` of the first offer to this segment. */
  takeView(shown: ShownSegment, cursor: SourcePosition | undefined): SourcePosition | undefined {
    const known = this.#bySegment.get(shown.segmentId);
    const passed = known !== undefined && equalRanges(known.range, shown.range) ? passedOf(known, cursor) : undefined;
    this.#bySegment.set(shown.segmentId, { ...shown, passed });
    return later(passed, shown.watermark);
  }
}

/** The cursor also passes the copies that an earlier view has shown. */
function passedOf({ passed, watermark }: Receipt, cursor: SourcePosition | undefined): SourcePosition | undefined {
  return isAfter(watermark, cursor) ? passed : later(passed, watermark);
}
