/**
 * Decides whether the destination can have deleted the copy of a message. Each segment deletes its oldest entries first, and the
 * copies of one key pass through the segments in the order of their ids. So a copy was not deleted if every segment that can have
 * stored it has deleted nothing, or still has an older copy.
 */
import { hasReached, type SegmentPlace, type SourcePosition } from '../../../modules/entry/index.js';
import { isFixedPartition, isLegacy, type Layout, type Segment } from '../../../modules/layout/index.js';
import { contains, covers } from '../../../modules/ring/index.js';

/** The entries that a destination segment still kept after the comparison had read it. */
export interface KeptSegment {
  readonly segment: Segment;
  /** Entries up to this place may be deleted. `end` if the segment was pruned, or was not read. */
  readonly deletedUpTo: SegmentPlace;
  /** The copies of the compared entries cannot be stored up to this place. */
  readonly copiesAfter?: SegmentPlace;
}

/** A source entry. `order` is its number in the order of all compared entries. */
export interface Original {
  readonly segment: Segment;
  readonly order: number;
  readonly publishedAtMs: number;
}

/** The position of a copy, and the order of its original. */
interface Witness {
  readonly at: SourcePosition;
  readonly order: number;
}

/** The copies that one destination segment has of one source segment. */
interface Copies {
  /** The first copy in each of the oldest ledgers. The destination can delete some of them during the comparison. */
  readonly firsts: [Witness, ...Witness[]];
  /** The highest order of an original. */
  last: number;
}

/** How far the clock of a producer may be ahead of the clock of the destination, in milliseconds. */
const CLOCK_SKEW_MS = 60_000;
/** Limits the memory. If a destination deletes more ledgers during one comparison, absent copies stay in doubt. */
const WITNESSED_LEDGERS = 64;

export function isPartition(segment: Segment): boolean {
  return isLegacy(segment) && segment.state === 'active';
}

export class Retention {
  /** By destination segment id, then by source segment id. */
  private readonly copies = new Map<number, Map<number, Copies>>();
  /** Likewise: the position of a copy whose original is in an earlier slice. */
  private readonly earlier = new Map<number, Map<number, SourcePosition>>();
  /** By destination segment id: the source segments of the copies whose originals are in a later slice. */
  private readonly later = new Map<number, Set<number>>();
  /** The segments of the destination, by ascending id. */
  private kept: KeptSegment[] = [];
  private readonly lineages = new Map<number, ReadonlySet<number>>();

  constructor(private readonly source: Pick<Layout, 'segments'>) {}

  /** Records a copy. Add the copies of each segment in stored order. */
  add(segment: Segment, at: SourcePosition, original: Omit<Original, 'publishedAtMs'>): void {
    let bySource = this.copies.get(segment.segmentId);
    if (bySource === undefined) {
      bySource = new Map();
      this.copies.set(segment.segmentId, bySource);
      this.learn([...this.kept, { segment, deletedUpTo: { ...at, entryId: at.entryId - 1n } }]);
    }
    const { order } = original;
    const known = bySource.get(original.segment.segmentId);
    if (known === undefined) bySource.set(original.segment.segmentId, { firsts: [{ at, order }], last: order });
    // A duplicate is stored after the copies of later messages, so it proves nothing about them.
    if (known === undefined || order <= known.last) return;
    known.last = order;
    const { firsts } = known;
    if (firsts.length < WITNESSED_LEDGERS && firsts.at(-1)?.at.ledgerId !== at.ledgerId) firsts.push({ at, order });
  }

  /** Takes over the copies of the slices before this one, which are not read again. */
  continueAfter(before: Retention): void {
    for (const [segmentId, bySource] of before.earlier) this.earlier.set(segmentId, new Map(bySource));
    for (const [segmentId, bySource] of before.copies) {
      const known = this.earlier.get(segmentId) ?? new Map<number, SourcePosition>();
      for (const [sourceId, { firsts }] of bySource) known.set(sourceId, firsts[0].at);
      this.earlier.set(segmentId, known);
    }
  }

  /** Records that a segment has a copy whose original is in a later slice of the source segment `sourceId`. */
  addLater({ segmentId }: Segment, sourceId: number): void {
    this.later.set(segmentId, (this.later.get(segmentId) ?? new Set<number>()).add(sourceId));
  }

  /** Without this call, only segments with copies are known, and each may have deleted everything before its first copy. */
  learn(kept: readonly KeptSegment[]): void {
    this.kept = [...kept].sort((a, b) => a.segment.segmentId - b.segment.segmentId);
  }

  /** Returns one hash of each part of a source segment for which `mayHaveDeleted` can have another answer. */
  hashesIn({ range }: Segment): readonly number[] {
    const starts = this.kept.flatMap(({ segment }) => [segment.range.start, segment.range.end + 1]);
    return [...new Set([range.start, ...starts.filter((hash) => contains(range, hash))])];
  }

  /** `hash` is the segment hash of the message's key. */
  mayHaveDeleted(original: Original, hash: number): boolean {
    const chain = this.kept.filter(({ segment }) => contains(segment.range, hash));
    const start = chain.findLastIndex((kept, i) => this.isFirstPossible(original, kept, chain[i - 1]));
    if (start < 0) return true;
    for (const [i, kept] of chain.entries()) {
      if (i < start) continue;
      const { segment, deletedUpTo, copiesAfter } = kept;
      if (!hasReached(copiesAfter, deletedUpTo) && !this.hasOlderCopy(kept, original)) return true;
      const last = this.copies.get(segment.segmentId)?.get(original.segment.segmentId)?.last ?? 0;
      const hasLater = this.later.get(segment.segmentId)?.has(original.segment.segmentId);
      if (hasLater || last > original.order || segment.state === 'active') {
        // The copy cannot be in a later segment.
        return false;
      }
      if (chain[i + 1]?.segment.parentIds.includes(segment.segmentId) !== true && !isLegacy(segment)) return true;
    }
    return true;
  }

  /** The number of partitions of a classic destination. Before `learn`, it is too low if the last ones have no copies. */
  get partitions(): number | undefined {
    const last = this.kept.at(-1)?.segment;
    return last && isPartition(last) ? last.segmentId + 1 : undefined;
  }

  /** True if the destination has the `partitions` of `createLayout`, which are not chosen with a hash of Pulsar. */
  get hasFixedPartitions(): boolean {
    return this.kept.some(({ segment }) => isFixedPartition(segment));
  }

  keptOf(segmentId: number): KeptSegment | undefined {
    return this.kept.find(({ segment }) => segment.segmentId === segmentId);
  }

  /** Like `mayHaveDeleted`, for a classic destination. */
  mayPartitionHaveDeleted(original: Original, partition: number): boolean {
    const kept = this.keptOf(partition);
    return kept === undefined || !(hasReached(kept.copiesAfter, kept.deletedUpTo) || this.hasOlderCopy(kept, original));
  }

  /** True if the copy cannot be in a segment before this one. */
  private isFirstPossible(original: Original, kept: KeptSegment, before: KeptSegment | undefined): boolean {
    const { createdAtEpoch, createdAtMs, parentIds, range } = kept.segment;
    if (createdAtEpoch === 0 || original.publishedAtMs > createdAtMs + CLOCK_SKEW_MS) return true;
    // After a merge, an older copy proves nothing: it may have waited for one parent, while the other stored later copies.
    const isSplit = before !== undefined && parentIds.includes(before.segment.segmentId);
    return isSplit && covers(before.segment.range, range) && this.hasOlderCopy(kept, original);
  }

  private hasOlderCopy({ segment, deletedUpTo }: KeptSegment, original: Original): boolean {
    const lineage = this.lineageOf(original.segment);
    for (const [sourceId, { firsts }] of this.copies.get(segment.segmentId) ?? []) {
      const kept = firsts.find(({ at }) => !hasReached(deletedUpTo, at));
      if (kept !== undefined && kept.order < original.order && lineage.has(sourceId)) return true;
    }
    for (const [sourceId, at] of this.earlier.get(segment.segmentId) ?? []) {
      if (lineage.has(sourceId) && !hasReached(deletedUpTo, at)) return true;
    }
    return false;
  }

  /** The ids of a source segment and its ancestors. */
  private lineageOf({ segmentId }: Segment): ReadonlySet<number> {
    const known = this.lineages.get(segmentId);
    if (known !== undefined) return known;
    const lineage = new Set([segmentId]);
    for (const id of lineage) for (const parent of this.source.segments.get(id)?.parentIds ?? []) lineage.add(parent);
    this.lineages.set(segmentId, lineage);
    return lineage;
  }
}
