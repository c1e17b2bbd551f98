/**
 * An incomplete chunked message holds the watermark back, so no check sees the copies after its first chunk. While
 * their segment is active, the next send names them. After its seal, only the floors of its heirs show them.
 */
import { createdAtMsOf, type LastCopy, type SeenFloor } from '../../core/replication/index.js';
import { hasReached, type SourcePosition } from '../../modules/entry/index.js';
import type { Segment } from '../../modules/layout/index.js';
import { type HashRange, overlaps } from '../../modules/ring/index.js';

export class HeldBackCopies {
  /** The last such copy of each remote segment. */
  private readonly copies = new Map<number, LastCopy & { readonly range: HashRange }>();

  add(segment: Segment, position: SourcePosition): void {
    const { segmentId, range } = segment;
    if (hasReached(this.copies.get(segmentId)?.position, position)) return;
    this.copies.set(segmentId, { segmentId, createdAtMs: createdAtMsOf(segment), range, position });
  }

  /**
   * Returns the copies that a segment should have inherited, and has not. Each copy is looked for once, before the
   * first send to an heir, because sends replace floors.
   */
  missingIn(heir: Segment, openedAt: SourcePosition | undefined, floors: readonly SeenFloor[]): readonly LastCopy[] {
    const due = [...this.copies.values()].filter(
      ({ segmentId, range }) => segmentId < heir.segmentId && overlaps(range, heir.range),
    );
    for (const { segmentId } of due) this.copies.delete(segmentId);
    const shown = [{ range: heir.range, watermark: openedAt }, ...floors];
    return due.filter(
      (copy) =>
        !shown.some(({ range, watermark }) => overlaps(range, copy.range) && hasReached(watermark, copy.position)),
    );
  }
}
