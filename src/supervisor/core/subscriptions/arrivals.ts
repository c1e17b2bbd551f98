/** The evidence that a cluster has stored a message which was found on another cluster. */
import {
  comparePositions,
  type Entry,
  FIRST_POSITION,
  hasReached,
  isSameEntry,
  parseSourcePosition,
  type SourcePosition,
} from '../../../modules/entry/index.js';
import { type CopyRun, type CursorRecord, sourceStepBacksOf } from '../replication/index.js';

/** An entry that replication has passed without copying it. */
export interface Omission extends SourcePosition {
  /** The id of the entry's segment, if earlier entries of that segment may be missing too. */
  readonly withEarlierOf?: number;
  /**
   * Only for entries that a cluster has forgotten, because it was restored or its topic was created again. They came after the
   * position `after`. They end at the position of the omission, unless `isByTimeOnly` is set. Those with unknown positions were
   * published before `beforeMs`.
   */
  readonly forgotten?: { readonly after?: SourcePosition; readonly beforeMs: number; readonly isByTimeOnly?: boolean };
}

/**
 * The clusters whose entries have arrived on a cluster, each with its omissions. It applies only to entries that existed before
 * the wait for their arrival began. The cluster itself is listed only if it may have forgotten entries of its own.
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
  return [...records].flatMap(([segmentId, record]) => {
    const step = sourceStepBacksOf(record);
    if (step === undefined) return [];
    const { from, to = FIRST_POSITION, atMs } = step;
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
  const isMissing = (omission: Omission) =>
    omission.forgotten === undefined
      ? isOmitted(origin, omission)
      : isForgotten(origin, metadata.publishTimeMs, omission);
  if (origin.cluster === source) return arrivals.get(source)?.some(isMissing) !== true;
  if (replicateTo.length > 0 && !replicateTo.includes(source)) return false;
  return arrivals.get(origin.cluster)?.some(isMissing) === false;
}

/** True if `hasArrived` holds for each copy of a run, whose originals were stored on `source`. */
export function haveAllArrived(source: string, arrivals: Arrivals, { lowest, earliestMs }: CopyRun): boolean {
  const isBeforeRun = ({ forgotten, ...end }: Omission) =>
    forgotten !== undefined && earliestMs >= forgotten.beforeMs && (forgotten.isByTimeOnly || !hasReached(end, lowest));
  return (arrivals.get(source) ?? []).every(isBeforeRun);
}

function isForgotten({ position }: Origin, publishTimeMs: number, omission: Omission): boolean {
  const { after, beforeMs = 0, isByTimeOnly = false } = omission.forgotten ?? {};
  if (hasReached(after, position)) return false;
  return publishTimeMs < beforeMs || (!isByTimeOnly && hasReached(omission, position));
}

function isOmitted({ position, segmentId }: Origin, omission: Omission): boolean {
  const { withEarlierOf } = omission;
  if (withEarlierOf === undefined) return isSameEntry(omission, position);
  // An entry of an unknown segment may belong to the incomplete one.
  return (segmentId ?? withEarlierOf) === withEarlierOf && comparePositions(position, omission) <= 0;
}
