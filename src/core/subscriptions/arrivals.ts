/** The evidence that a cluster has stored a message which was found on another cluster. */
import { comparePositions, isSameEntry } from '../dedup/index.js';
import { type Entry, parseSourcePosition, type SourcePosition } from '../entry/index.js';
import { type CursorRecord, hasReached } from '../replication/index.js';

/** An entry that replication has passed without copying it. */
export interface Omission extends SourcePosition {
  /** The id of the entry's segment, if earlier entries of that segment may be missing too. */
  readonly withEarlierOf?: number;
  /**
   * Only for entries that their own cluster has forgotten in a step back. They came after the position `after`. Those of segments
   * that the step back has undone have unknown positions, but were published before `beforeMs`.
   */
  readonly forgotten?: { readonly after?: SourcePosition; readonly beforeMs: number };
}

/**
 * The clusters whose entries have arrived on a cluster, each with its omissions. It applies only to entries that existed before
 * the wait for their arrival began. The cluster itself is listed only if it has forgotten entries of its own.
 */
export type Arrivals = ReadonlyMap<string, readonly Omission[]>;

/** Where an entry was first stored. All copies of an entry have the same origin. */
export interface Origin {
  readonly cluster: string;
  readonly position: SourcePosition;
  /** Unknown for a copy, because a copy does not name its source segment. */
  readonly segmentId?: number | undefined;
}

/** The omissions that the cursor record of a segment lists. */
export function omissionsOf(segmentId: number, { skipped, incompleteUpTo }: CursorRecord): readonly Omission[] {
  return incompleteUpTo === undefined ? skipped : [...skipped, { ...incompleteUpTo, withEarlierOf: segmentId }];
}

/** The entries that the source of these cursors has forgotten. Only their copies are left, and its consumers may never have got them. */
export function forgottenIn(records: ReadonlyMap<number, CursorRecord>): readonly Omission[] {
  return [...records].flatMap(([segmentId, { stepBack }]) => {
    if (stepBack?.side !== 'source') return [];
    const { from, to = { ledgerId: 0n, entryId: 0n }, atMs } = stepBack;
    return { ...to, withEarlierOf: segmentId, forgotten: { ...(from && { after: from }), beforeMs: atMs } };
  });
}

/** Returns the origin of an entry that is stored at `place`. */
export function originOf({ metadata: { replicatedFrom, sourcePosition } }: Entry, place: Origin): Origin {
  if (replicatedFrom === undefined || sourcePosition === undefined) return place;
  return { cluster: replicatedFrom, position: parseSourcePosition(sourcePosition) };
}

/** True if the cluster `source` has certainly stored an entry. `arrivals` describes the replication to `source`. */
export function hasArrived(source: string, arrivals: Arrivals, { metadata }: Entry, origin: Origin): boolean {
  const { replicatedFrom, sourcePosition, replicateTo } = metadata;
  // A copy without a source position comes from Pulsar's built-in replication, whose progress is unknown.
  if (replicatedFrom !== undefined && sourcePosition === undefined) return false;
  if (origin.cluster === source) {
    const isForgotten = ({ forgotten, ...to }: Omission) =>
      !hasReached(forgotten?.after, origin.position) &&
      (hasReached(to, origin.position) || metadata.publishTimeMs < (forgotten?.beforeMs ?? 0));
    return arrivals.get(source)?.some(isForgotten) !== true;
  }
  if (replicateTo.length > 0 && !replicateTo.includes(source)) return false;
  return arrivals.get(origin.cluster)?.every((omission) => !isOmitted(origin, omission)) ?? false;
}

function isOmitted({ position, segmentId }: Origin, omission: Omission): boolean {
  const { withEarlierOf } = omission;
  if (withEarlierOf === undefined) return isSameEntry(omission, position);
  // An entry of an unknown segment may belong to the incomplete one.
  return (segmentId ?? withEarlierOf) === withEarlierOf && comparePositions(position, omission) <= 0;
}
