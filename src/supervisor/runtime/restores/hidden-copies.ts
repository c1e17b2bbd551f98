/**
 * An incomplete chunked message keeps the watermark of a dedup window before its first chunk. So the watermark hides all later
 * copies, and cannot show that a restore has removed them. These four ways distinguish a hidden copy from a lost one, even without `last`:
 *
 * 1. While the remote segment is active, the next send names the copy, and a restored remote answers `gap` (`lastIn`).
 * 2. After the seal, the floors of each heir must show the copy when a lane opens there (`openedHeir`).
 * 3. If the message is given up, the cursor passes the copy. So the cursor keeps it as a floor with `heldIn` (`copied`).
 * 4. A send replaces the floors that it reaches. A copy that only those floors have shown must stop being evidence (`hides`).
 */

import { hasReached, isAfter, later, type SourcePosition } from '../../../modules/entry/index.js';
import { createdAtMsOf, isLegacy, type Segment } from '../../../modules/layout/index.js';
import { covers, type HashRange, overlaps } from '../../../modules/ring/index.js';
import type { LastCopy, SeenFloor } from '../../core/replication/index.js';
import type { Send } from '../../ports/index.js';

/** The hidden copies of one source segment. Each map has the id of a remote segment as its key. */
export class HiddenCopies {
  private readonly last = new Map<number, SourcePosition>();
  /** The last hidden copy, until an heir has been asked for it. */
  private readonly dueInHeirs = new Map<number, LastCopy & { readonly range: HashRange }>();
  /** The floors that the segment had when its lane was opened. */
  private readonly openedWith = new Map<number, readonly SeenFloor[]>();

  /** Call this when a dedup window has the copy of a send. Returns the floor by which the cursor remembers a hidden copy. */
  copied(segmentId: number, segment: Segment | undefined, send: Send): SeenFloor | undefined {
    const { position, completeTo, incomplete } = send;
    if (completeTo !== undefined) this.last.set(segmentId, later(this.last.get(segmentId) ?? position, position));
    if (incomplete === undefined || segment === undefined || isLegacy(segment)) return undefined;
    const { range } = segment;
    const heldIn = { segmentId, createdAtMs: createdAtMsOf(segment) };
    if (!hasReached(this.dueInHeirs.get(segmentId)?.position, position))
      this.dueInHeirs.set(segmentId, { ...heldIn, range, position });
    return { range, watermark: position, heldIn };
  }

  lastIn(segmentId: number): SourcePosition | undefined {
    return this.last.get(segmentId);
  }

  /**
   * Returns the copies that a segment should have inherited, and has not. Each copy is looked for once, before the
   * first send to an heir, because sends replace floors.
   */
  openedHeir(heir: Segment, openedAt: SourcePosition | undefined, floors: readonly SeenFloor[]): readonly LastCopy[] {
    if (floors.length > 0) this.openedWith.set(heir.segmentId, floors);
    else this.openedWith.delete(heir.segmentId);
    const due = [...this.dueInHeirs.values()].filter(
      ({ segmentId, range }) => segmentId < heir.segmentId && overlaps(range, heir.range),
    );
    for (const { segmentId } of due) this.dueInHeirs.delete(segmentId);
    const shown = [{ range: heir.range, watermark: openedAt }, ...floors];
    return due.filter(
      (copy) =>
        !shown.some(({ range, watermark }) => overlaps(range, copy.range) && hasReached(watermark, copy.position)),
    );
  }

  /** True if the segment has shown a copy, and hides it since it has stored this send. A copy that it never had stays evidence. */
  hides(segmentId: number, { position, completeTo }: Send, range: HashRange, copy: SourcePosition): boolean {
    if (completeTo === undefined || !isAfter(copy, completeTo ?? undefined)) return false;
    return (this.openedWith.get(segmentId) ?? []).some(
      (floor) =>
        hasReached(position, floor.watermark) && covers(floor.range, range) && hasReached(floor.watermark, copy),
    );
  }
}
