/** Checks each layout of the source, and compares it with the last one. */
import { checkSegments, type Layout, type Segment } from '../../../modules/layout/index.js';
import { checkLayout } from '../receiver/checks.js';

/** A loop reads the layout after each read of batches, and nearly always finds no change. */
export class LayoutReads {
  /** The last segments that the host has returned, and a checked copy of that layout. */
  #last: { readonly given: Layout['segments']; readonly copy: Layout } | undefined;

  /** Returns the same object for as long as the segments stay the same. Throws for a layout that breaks a rule. */
  take(layout: Layout): Layout {
    checkLayout('its result', layout);
    const copy = this.#copyIfUnchanged(layout) ?? checkedCopy(layout);
    this.#last = { given: layout.segments, copy };
    return copy;
  }

  #copyIfUnchanged({ epoch, segments }: Layout): Layout | undefined {
    if (this.#last === undefined) return undefined;
    const { given, copy } = this.#last;
    if (epoch !== copy.epoch || segments.size !== copy.segments.size) return undefined;
    if (segments === given) return copy;
    // After a restore, the same epoch can have other segments.
    for (const known of copy.segments.values()) if (!isSame(known, segments.get(known.segmentId))) return undefined;
    return copy;
  }
}

function checkedCopy(layout: Layout): Layout {
  checkSegments(layout.segments);
  return { ...layout, segments: new Map(layout.segments) };
}

/** `other` is not checked, so it can lack any field. */
function isSame(known: Segment, other: Partial<Segment> | undefined): boolean {
  return (
    known.segmentId === other?.segmentId &&
    known.createdAtMs === other.createdAtMs &&
    known.createdAtEpoch === other.createdAtEpoch &&
    known.state === other.state &&
    known.sealedAtMs === other.sealedAtMs &&
    known.range.start === other.range?.start &&
    known.range.end === other.range.end &&
    hasIds(other.parentIds, known.parentIds) &&
    hasIds(other.childIds, known.childIds)
  );
}

function hasIds(list: readonly number[] | undefined, ids: readonly number[]): boolean {
  return list?.length === ids.length && ids.every((id, i) => list[i] === id);
}

/** Says how the layout shows a restore, or returns undefined if splits, merges and pruning explain it. */
export function describeRestore(before: ReadonlyMap<number, Segment>, after: Layout): string | undefined {
  let highestId = -1;
  for (const segmentId of before.keys()) highestId = Math.max(highestId, segmentId);
  for (const [segmentId, segment] of after.segments) {
    const known = before.get(segmentId);
    if (known === undefined) {
      if (segmentId < highestId) return `the pruned segment ${segmentId} is back`;
      continue;
    }
    if (segment.createdAtMs !== known.createdAtMs) return `the id ${segmentId} belongs to another segment now`;
    // The segment may have been sealed again since, with other batches.
    const isSameSeal = segment.state === 'sealed' && segment.sealedAtMs === known.sealedAtMs;
    if (known.state === 'sealed' && !isSameSeal) return `the seal of segment ${segmentId} is undone`;
  }
  return undefined;
}
