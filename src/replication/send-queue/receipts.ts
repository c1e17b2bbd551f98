/**
 * Remembers the last copy that each segment of the destination must have. The first offer after a start names that copy. So a segment
 * that has lost it answers `gap`, and does not take the next batch.
 */
import type { DedupFloor } from '../../modules/dedup-keys/index.js';
import { isAfter, later, type SourcePosition } from '../../modules/entry/index.js';
import { coverTogether, equalRanges, type HashRange, intersection } from '../../modules/ring/index.js';

/** A segment in a view of the destination. */
export interface ShownSegment {
  readonly segmentId: number;
  readonly range: HashRange;
  readonly watermark: SourcePosition | undefined;
  readonly floors: readonly DedupFloor[];
}

interface Receipt extends Omit<ShownSegment, 'floors'> {
  /** The last copy up to the cursor. The queue could not send it again. */
  passed: SourcePosition | undefined;
}

export class Receipts {
  /** It keeps sealed segments, because a host may start with an old view. */
  readonly #bySegment = new Map<number, Receipt>();

  constructor(private readonly sourceRange: HashRange) {}

  /** Takes a confirmed copy of the batch that the cursor passes. */
  takeCopy(segmentId: number, position: SourcePosition): void {
    const receipt = this.#bySegment.get(segmentId);
    if (receipt !== undefined) receipt.passed = position;
  }

  /** Returns the `previous` of the first offer to this segment. */
  takeView({ floors, ...shown }: ShownSegment, cursor: SourcePosition | undefined): SourcePosition | undefined {
    const known = this.#bySegment.get(shown.segmentId);
    const owed = known !== undefined && equalRanges(known.range, shown.range) ? passedOf(known, cursor) : undefined;
    // After a failover, a new segment can get the id and the range of a lost one. Its parent can then have the copy.
    const passed = this.#isInherited(owed, shown.range, floors) ? undefined : owed;
    this.#bySegment.set(shown.segmentId, { ...shown, passed });
    return later(passed, shown.watermark);
  }

  #isInherited(position: SourcePosition | undefined, range: HashRange, floors: readonly DedupFloor[]): boolean {
    const reached = floors.filter(({ watermark }) => !isAfter(position, watermark)).map((floor) => floor.range);
    return coverTogether(reached, intersection(range, this.sourceRange));
  }
}

/** The cursor also passes the copies that an earlier view has shown. */
function passedOf({ passed, watermark }: Receipt, cursor: SourcePosition | undefined): SourcePosition | undefined {
  return isAfter(watermark, cursor) ? passed : later(passed, watermark);
}
