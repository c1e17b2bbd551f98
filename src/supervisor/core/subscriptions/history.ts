/**
 * Finds the entries that the present history of a cluster may never have had. A topic that is created again, or restored from a
 * backup, lacks messages that other clusters still have. They are missing in its backlog although no consumer has processed them.
 *
 * A copy names neither its source segment nor the history of its source. So it is judged by its position and its publish time.
 */
import { LAST_ID, type SourcePosition } from '../../../modules/entry/index.js';
import type { Layout } from '../../../modules/layout/index.js';
import { createdAtMsOf } from '../../../modules/layout/index.js';
import {
  type CursorRecord,
  DELETED_PARENTS,
  isDeleted,
  isRemoteReplaced,
  recordOf,
  remoteSegmentsOf,
} from '../replication/index.js';
import { forgottenIn, type Omission } from './arrivals.js';

type Cursors = ReadonlyMap<number, CursorRecord>;

/** A topic on one cluster, and the cursors of one direction from it. Load the cursors before the layout. */
export interface History {
  readonly layout: Layout;
  readonly cursors: Cursors;
  /** See `SubscriptionCluster.ledgerIsSegment`. */
  readonly ledgerIsSegment: boolean;
}

/**
 * When the topic was created, in milliseconds since the epoch. The cursor of segment 0 stays when that segment is deleted. 0 for a
 * topic that was once classic, and if both the segment and its cursor are gone.
 */
export function beginningOf({ layout, cursors }: Pick<History, 'layout' | 'cursors'>): number {
  const [first, cursor] = [layout.segments.get(0), cursors.get(0)];
  if (first !== undefined) return createdAtMsOf(first);
  const present = [...layout.segments.values()];
  const isUnfinished = ([id, record]: [number, CursorRecord]) =>
    record.createdAtMs !== undefined && !record.drained && (layout.segments.has(id) || isDeleted(id, record, layout));
  // If no known segment is left, and one has vanished before its end, this may be a new topic that has pruned its segment 0 already.
  const mayBeNew = !present.some((one) => recordOf(one, cursors)) && [...cursors].some(isUnfinished);
  const knownMs = cursor?.beganAtMs ?? cursor?.createdAtMs ?? 0;
  return mayBeNew ? Math.max(knownMs, Math.min(...present.map(createdAtMsOf))) : knownMs;
}

/** The copies on the destination of the cursors whose originals the topic may not have had in its present history. */
export function outsideOf(history: History): readonly Omission[] {
  const { layout, cursors, ledgerIsSegment } = history;
  const omissions = [...publishedBefore(beginningOf(history)), ...forgottenIn(cursors)];
  if (!ledgerIsSegment) return omissions;
  // Such a cluster goes back in time together with its cursors. They show a step back only after a replicator has found it.
  for (const segment of layout.segments.values()) {
    const { segmentId } = segment;
    const start = endOf(segmentId - 1);
    omissions.push(between(recordOf(segment, cursors)?.settled ?? start, segmentId));
    // A split that a restore has undone can be made again, with the same ids.
    if (start !== undefined) omissions.push(...publishedBefore(createdAtMsOf(segment), start));
  }
  return [...omissions, between(endOf(layout.nextSegmentId - 1), Number.MAX_SAFE_INTEGER)];
}

/** The entries that a direction may have sent only to an earlier topic of its destination, which was created at `beganAtMs`. */
export function sentToEarlierTopic(cursors: Cursors, destination: Layout, beganAtMs: number): readonly Omission[] {
  const earlier = [...cursors].filter(
    ([, record]) =>
      isRemoteReplaced(destination, record) || remoteSegmentsOf(record).some(([, atMs]) => atMs < beganAtMs),
  );
  // The time covers the deleted segments of the source, which have no cursors.
  return earlier.length === 0 ? [] : [...earlier.flatMap((one) => settledBy(...one)), ...publishedBefore(beganAtMs)];
}

/**
 * The entries that a third cluster may have deleted with their segments, and could not send again to a destination that has lost
 * them. `cursors` are those for the destination, and the history has those for the cluster that still has copies.
 */
export function deletedUnsent(
  cursors: Cursors,
  { layout, cursors: others }: History,
  beganAtMs: number,
): readonly Omission[] {
  const hasBegunLater = !layout.segments.has(0) && others.has(0) && !cursors.has(0);
  const restores = [...cursors.values()].flatMap(({ losses = [] }) =>
    losses.filter(({ cause }) => cause === DELETED_PARENTS),
  );
  return publishedBefore(restores.reduce((ms, { atMs }) => Math.max(ms, atMs), hasBegunLater ? beganAtMs : 0));
}

/** All entries that a cursor has passed. */
export function settledBy(segmentId: number, { settled }: CursorRecord): readonly Omission[] {
  return settled === undefined ? [] : [{ ...settled, withEarlierOf: segmentId }];
}

function publishedBefore(beforeMs: number, after?: SourcePosition): readonly Omission[] {
  const forgotten = { ...(after && { after }), beforeMs, isByTimeOnly: true };
  return beforeMs > 0 ? [{ ledgerId: 0n, entryId: 0n, forgotten }] : [];
}

/** The entries after a position, up to the end of a segment whose id is its ledger id. */
function between(after: SourcePosition | undefined, segmentId: number): Omission {
  return { ledgerId: BigInt(segmentId), entryId: LAST_ID, forgotten: { ...(after && { after }), beforeMs: 0 } };
}

function endOf(segmentId: number): SourcePosition | undefined {
  return segmentId < 0 ? undefined : { ledgerId: BigInt(segmentId), entryId: LAST_ID };
}
