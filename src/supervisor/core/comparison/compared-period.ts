/**
 * Finds the time from which a comparison has covered the source. A broker keeps no record of a deleted ledger, so only what it still
 * stores, and what the replicator has noted, can show that the deleted messages are older than a time.
 */
import { hasReached, type SegmentPlace, type SourcePosition } from '../../../modules/entry/index.js';
import type { Layout, Segment } from '../../../modules/layout/index.js';
import { covers } from '../../../modules/ring/index.js';
import type { CursorRecord } from '../replication/index.js';
import { owedInHole } from './deleted-unread.js';

/** The first entry that a comparison has read of a source ledger. */
export interface LedgerStart {
  readonly segmentId: number;
  readonly position: SourcePosition;
  /** The publish times of the first message, and of the first one that is no copy from another cluster. */
  readonly firstMs: number | undefined;
  readonly firstOwnMs: number | undefined;
}

/** The facts of one source segment after it was read. */
export interface SegmentHistory {
  readonly segment: Segment;
  readonly deletedUpTo: SegmentPlace;
  /** The source says that its deleted entries were stored before this time. */
  readonly deletedBeforeMs: number | undefined;
  /** Absent if the brokers replicate the topic themselves. */
  readonly replicator?: { readonly cursor: CursorRecord | undefined } | undefined;
  /** In stored order. */
  readonly ledgers: readonly LedgerStart[];
}

/** The segment still had all messages for the destination that were published from this time on. 0 if it has deleted none. */
export function keptSinceMs(history: SegmentHistory, nowMs: number): number {
  const { segment, deletedUpTo, deletedBeforeMs = nowMs, replicator, ledgers } = history;
  const hole = { after: undefined, deletedUpTo };
  if (deletedUpTo === undefined || (replicator && owedInHole(hole, replicator.cursor, []) === 'none')) return 0;
  // A reader skips the entries that are deleted while it reads.
  const kept = ledgers.filter(({ position }) => !hasReached(deletedUpTo, position));
  // A copy can be stored long after it was published, so its time counts only if the segment has no other message.
  const [firstMs] = [...kept.flatMap((one) => one.firstOwnMs ?? []), ...kept.flatMap((one) => one.firstMs ?? [])];
  const sealedAtMs = segment.state === 'sealed' && segment.sealedAtMs > 0 ? segment.sealedAtMs : undefined;
  const latestMs = [firstMs, sealedAtMs, replicator?.cursor?.lastRead?.publishedUpToMs];
  return Math.min(nowMs, deletedBeforeMs, ...latestMs.flatMap((atMs) => (atMs === undefined ? [] : atMs + 1)));
}

/** The messages of the pruned segments were stored before this time. 0 if no segment was pruned. */
export function prunedBeforeMs({ segments }: Pick<Layout, 'segments'>): number {
  const lacksParent = ({ createdAtEpoch, parentIds, range }: Segment) => {
    const parents = parentIds.flatMap((id) => segments.get(id)?.range ?? []);
    const isKept = (hash: number) => parents.some((parent) => covers(parent, { start: hash, end: hash }));
    return createdAtEpoch > 0 && !(isKept(range.start) && isKept(range.end));
  };
  return Math.max(0, ...[...segments.values()].filter(lacksParent).map(({ createdAtMs }) => createdAtMs));
}
