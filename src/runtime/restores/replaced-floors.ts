/**
 * A send replaces the floors that it reaches. If a chunked message is still incomplete then, the watermark stays before that
 * message, so a healthy segment shows less than it did. The copies that only those floors have shown must stop being evidence.
 */
import type { SeenFloor } from '../../core/replication/index.js';
import { hasReached, isAfter, type SourcePosition } from '../../modules/entry/index.js';
import { covers, type HashRange } from '../../modules/ring/index.js';
import type { Send } from '../../ports/index.js';

export class ReplacedFloors {
  /** The floors that each remote segment had when its lane was opened. */
  private readonly shown = new Map<number, readonly SeenFloor[]>();

  opened(segmentId: number, floors: readonly SeenFloor[]): void {
    if (floors.length > 0) this.shown.set(segmentId, floors);
    else this.shown.delete(segmentId);
  }

  /** True if the segment has shown a copy, and hides it since it has stored this send. A copy that it never had stays evidence. */
  hides(segmentId: number, { position, completeTo }: Send, range: HashRange, copy: SourcePosition): boolean {
    if (completeTo === undefined || !isAfter(copy, completeTo ?? undefined)) return false;
    return (this.shown.get(segmentId) ?? []).some(
      (floor) =>
        hasReached(position, floor.watermark) && covers(floor.range, range) && hasReached(floor.watermark, copy),
    );
  }
}
