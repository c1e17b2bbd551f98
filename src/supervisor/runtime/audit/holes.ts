/** Collects, during one comparison, what the source has deleted after the audit's places, and the signs that messages were there. */

import { hasReached, later, type SegmentPlace, type SourcePosition } from '../../../modules/entry/index.js';
import type { Segment } from '../../../modules/layout/index.js';
import {
  type AuditProgress,
  copyIn,
  deletedBefore,
  firstWaiting,
  type Hole,
  hadEntries,
  isUnreadIn,
  owedInHole,
  type Places,
} from '../../core/comparison/index.js';
import { recordOf } from '../../core/replication/index.js';
import type { CursorRecord, StoredEntry } from '../../ports/index.js';
import type { Compare } from './compare.js';

/** What a classic source has listed before the comparison began, by partition. */
export interface SourceListing {
  /** The last entry of each ledger, ascending. */
  readonly ledgers: ReadonlyMap<number, readonly SourcePosition[]>;
  /** The place before the newest ledger. */
  readonly floors: Places;
  /** Where the audit's subscription stands. */
  readonly keptAfter: Places;
}

export class Holes {
  /** By segment: the deleted positions that the comparison has passed. They need not have had entries. */
  private readonly passed = new Map<number, Hole>();
  private readonly holes = new Map<number, Hole>();
  private withCopy: number | undefined;

  constructor(
    private readonly compare: Compare,
    private readonly before: AuditProgress,
    private readonly listing: SourceListing | undefined,
  ) {}

  /** Call this after reading the source, because a reader skips the entries that are deleted while it reads. */
  async find(reached: Places): Promise<void> {
    const { compare, before, listing } = this;
    const { layout } = compare.source;
    const unfinished = [...before.source].flatMap(([id, { after }]) => (after === 'end' ? [] : id));
    for (let id = Math.max(...before.source.keys()) + 1; id < layout.nextSegmentId; id++) unfinished.push(id);
    for (const id of unfinished) {
      const segment = layout.segments.get(id);
      const after = before.source.get(id)?.after;
      let deletedUpTo: SegmentPlace = segment === undefined ? 'end' : undefined;
      if (segment && !hasReached(after, reached.get(id)))
        deletedUpTo = await compare.readers.source.deletedUpTo(segment);
      if (!hasReached(after, deletedUpTo)) this.passed.set(id, { after, deletedUpTo });
      if (listing !== undefined)
        deletedUpTo = later(deletedUpTo, deletedBefore(listing.ledgers.get(id) ?? [], listing.floors.get(id)));
      // The audit of a new partition begins with this comparison.
      if (before.source.has(id) && !hasReached(after, deletedUpTo)) this.holes.set(id, { after, deletedUpTo });
    }
  }

  /** The place of a classic partition after its hole, so that only one comparison reports the hole. */
  placeAfter(id: number, reached: SegmentPlace): SegmentPlace {
    const { deletedUpTo } = this.holes.get(id) ?? {};
    return this.listing === undefined || deletedUpTo === 'end' ? reached : later(reached, deletedUpTo);
  }

  /** Adds an entry of the destination. A copy names its original, also if the source has deleted that. */
  addCopy({ segmentId }: Segment, { bytes, position }: StoredEntry): void {
    if (this.holes.size === 0 || this.withCopy !== undefined) return;
    const { comparison } = this.compare;
    const original = copyIn(bytes, position, comparison.options.from)?.source;
    for (const [id, hole] of this.holes) {
      // The holes of several segments overlap. Only a partition, or a ledger, tells to which of them the original belongs.
      const isOwn = this.listing
        ? id === segmentId
        : typeof hole.after === 'object' && hole.after.ledgerId === original?.ledgerId;
      if (isOwn && isUnreadIn(hole, original, comparison.spans())) this.withCopy = id;
    }
  }

  /**
   * `withEntries` is the first segment whose hole had entries. With `isUnknown`, a hole may have had some. Ask after reading the
   * destination, with cursors of isthmus's replicator that were loaded after `find`.
   */
  judge(cursors: ReadonlyMap<number, CursorRecord> | undefined): {
    withEntries: number | undefined;
    isUnknown: boolean;
  } {
    const { source, comparison } = this.compare;
    let [withEntries, isUnknown] = [this.withSigns(), false];
    for (const [id, hole] of this.passed) {
      const segment = source.layout.segments.get(id);
      const cursor = cursors && (segment === undefined ? cursors.get(id) : recordOf(segment, cursors));
      const owed = cursors === undefined ? 'unknown' : owedInHole(hole, cursor, comparison.spans());
      if (owed === 'some') withEntries ??= id;
      isUnknown ||= owed === 'unknown';
    }
    return { withEntries, isUnknown };
  }

  private withSigns(): number | undefined {
    const compared = this.compare.comparison.spans();
    const signsOf = (id: number) => ({ ends: this.endsOf(id), keptAfter: this.listing?.keptAfter.get(id), compared });
    return [...this.holes].find(([id, hole]) => hadEntries(hole, signsOf(id)))?.[0] ?? this.withCopy;
  }

  /** True if a hole had a message that is no copy: the destination has its copy, or it has waited for the replicator. */
  hadOriginals(): boolean {
    return this.withCopy !== undefined || [...this.holes.keys()].some((id) => this.before.waiting?.has(id));
  }

  /** The first segment that has lost entries since this comparison read them. A difference among them cannot be examined any more. */
  async deletedMeanwhile(): Promise<number | undefined> {
    const { comparison, readers } = this.compare;
    for (const { segment, first } of comparison.spans())
      if (hasReached(await readers.source.deletedUpTo(segment), first)) return segment.segmentId;
    return undefined;
  }

  /** The field `waiting` of the next progress. */
  waiting(reached: Places): AuditProgress['waiting'] {
    if (this.listing === undefined) return undefined;
    const all = [...reached].flatMap(([id, place]) => {
      const first = firstWaiting(place, this.endsOf(id));
      return first === undefined ? [] : [[id, first] as const];
    });
    return all.length === 0 ? undefined : new Map(all);
  }

  private endsOf(id: number): readonly SegmentPlace[] {
    const { compare, before, listing } = this;
    return [before.waiting?.get(id), ...(listing?.ledgers.get(id) ?? []), compare.source.ends.get(id)];
  }
}
