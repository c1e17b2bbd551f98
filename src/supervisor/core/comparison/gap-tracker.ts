/** Carries the gaps through one comparison of the audit: new copies fill them, and missing entries add to them. */
import { hasReached, positionBefore } from '../../../modules/entry/index.js';
import type { Segment } from '../../../modules/layout/index.js';
import type { StoredEntry } from '../replication/index.js';
import type { AuditProgress } from './audit-progress.js';
import type { Comparison } from './comparison.js';
import { CopyReader, copyIn } from './copies.js';
import { type Gap, gapAt } from './gaps.js';
import type { Difference } from './message-differences.js';

/** Limits the stored progress. The further gaps of a partition are joined into one. */
const MAX_GAPS = 200;

type OpenGap = { -readonly [Name in keyof Gap]: Gap[Name] };

export class GapTracker {
  /** The number of messages that this comparison has added to the gaps. */
  added = 0;
  private readonly all: OpenGap[];
  private readonly earlier: ReadonlySet<Gap>;
  private readonly reader: CopyReader;

  constructor(
    private readonly comparison: Comparison,
    private readonly before: Pick<AuditProgress, 'gaps' | 'destination'>,
  ) {
    this.all = (before.gaps ?? []).map((gap) => ({ ...gap }));
    this.earlier = new Set(this.all);
    this.reader = new CopyReader(comparison.options.from);
  }

  get gaps(): readonly Gap[] {
    return this.all.filter(({ messages }) => messages > 0);
  }

  /** Adds an entry of the destination. */
  addCopy(segment: Segment, stored: StoredEntry): void {
    const { segmentId } = segment;
    if (this.all.length === 0 || hasReached(this.before.destination.get(segmentId)?.seen, stored.position)) return;
    const copy = copyIn(stored.bytes, stored.position, this.comparison.options.from);
    const begun = copy && gapAt(this.all, segmentId, copy.source);
    if (begun !== undefined) begun.copies ??= { after: positionBefore(stored.position) };
    for (const { source, entry, isSentAgain } of this.reader.read(segment, stored)) {
      const gap = gapAt(this.all, segmentId, source);
      // In a joined gap, a copy from the replicator can be a duplicate.
      if (gap !== undefined && (isSentAgain || !gap.isJoined)) gap.messages -= entry.metadata.numMessagesInBatch ?? 1;
    }
  }

  /** Add the differences of each partition in stored order. Returns false for an entry that has a copy. */
  addDifference({ segmentId: partition, position, missing, copies }: Difference): boolean {
    if (copies.length > 0) return false;
    const { all, comparison } = this;
    const atMs = comparison.options.nowMs;
    this.added += missing;
    const last = all.findLast((gap) => gap.partition === partition && gap.messages > 0);
    const continues = (gap: Gap) =>
      gap.isJoined
        ? all.length >= MAX_GAPS
        : !this.earlier.has(gap) && !comparison.mayHaveCopyBetween(gap.last, position);
    if (last !== undefined && continues(last)) {
      Object.assign(last, { last: position, messages: last.messages + missing, atMs });
      return true;
    }
    const joined = { isJoined: true, copies: { after: this.before.destination.get(partition)?.copiesAfter } };
    const after = comparison.placeBeforeMessages(partition, position);
    all.push({
      partition,
      first: position,
      last: position,
      after,
      messages: missing,
      atMs,
      ...(all.length >= MAX_GAPS && joined),
    });
    return true;
  }
}
