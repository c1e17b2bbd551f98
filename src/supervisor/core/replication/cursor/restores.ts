/**
 * A cluster makes a step back when it forgets entries that it had confirmed: after a restored backup, a failover to a replica that
 * lags, or a power failure. These functions return the cursor record from which replication then continues.
 */
import { earliest, hasReached, isAfter, type SourcePosition } from '../../../../modules/entry/index.js';
import type { Layout } from '../../../../modules/layout/index.js';
import { coverTogether, equalRanges, overlaps } from '../../../../modules/ring/index.js';
import type { CursorRecord, LastCopy, RemoteSegmentId, SeenFloor, StepBack } from './cursor-record.js';

export function stepBack(
  side: StepBack['side'],
  atMs: number,
  from: SourcePosition | undefined,
  to: SourcePosition | undefined,
): StepBack {
  return { side, atMs, ...(from && { from }), ...(to && { to }) };
}

/** All step backs of the source that a record knows, joined into one that covers them. */
export function sourceStepBacksOf({ stepBack: latest, earlierStepBacks: earlier }: CursorRecord): StepBack | undefined {
  if (latest?.side !== 'source') return earlier;
  if (earlier === undefined) return latest;
  const to = hasReached(latest.to, earlier.to) ? latest.to : earlier.to;
  return stepBack('source', Math.max(latest.atMs, earlier.atMs), earliest(latest.from, earlier.from), to);
}

/** Reports a step back in a record, which keeps what the source has forgotten before. */
export function withStepBack(record: CursorRecord, step: StepBack): CursorRecord {
  const earlierStepBacks = sourceStepBacksOf(record);
  return { ...record, stepBack: step, ...(earlierStepBacks && { earlierStepBacks }) };
}

/** When the latest step back of a direction was found, in milliseconds since the epoch; 0 if there was none. */
export function lastStepBackMs(records: ReadonlyMap<number, CursorRecord>): number {
  return [...records.values()].reduce((latest, { stepBack }) => Math.max(latest, stepBack?.atMs ?? 0), 0);
}

/** When the source of a direction was last found to have gone back, in milliseconds since the epoch; undefined if never. */
export function sourceWentBackAtMs(records: ReadonlyMap<number, CursorRecord>): number | undefined {
  const times = [...records.values()].flatMap((record) => sourceStepBacksOf(record)?.atMs ?? []);
  return times.length === 0 ? undefined : Math.max(...times);
}

/** The position after which a cursor continues to read. */
export function readFromOf({ settled, emptyUpTo }: CursorRecord): SourcePosition | undefined {
  return hasReached(settled, emptyUpTo) ? settled : emptyUpTo;
}

/** True if a store has lost the write `confirmed`, because the record that it has now is an earlier one. */
export function isEarlierRecord(stored: CursorRecord | undefined, confirmed: CursorRecord): boolean {
  if (stored === undefined || stored.session < confirmed.session) return true;
  if (stored.session > confirmed.session) return false;
  return !hasReached(stored.settled, confirmed.settled) || (confirmed.drained && !stored.drained);
}

/** True if a process that loads this record searches a remote segment for copies. */
export function isSearched(
  { readBack, checkpoints }: Pick<CursorRecord, 'readBack' | 'checkpoints'>,
  segmentId: number,
): boolean {
  return readBack === undefined || (readBack === 'checkpoints' && checkpoints.has(segmentId));
}

/** True if a cursor record contains this copy, or a later one in its remote segment. */
export function hasCopy({ lastCopies = [] }: CursorRecord, { segmentId, position }: LastCopy): boolean {
  return lastCopies.some((one) => one.segmentId === segmentId && hasReached(one.position, position));
}

/** A remote segment that shows copies: by the last one, or only by its floors. */
export type CopyPlace = LastCopy | RemoteSegmentId;

/** True if two copies are in the same remote segment, or in segments of which one has replaced the other. */
export function sharesKeys(one: CopyPlace, other: CopyPlace): boolean {
  const [range, otherRange] = [one, other].map((copy) => ('range' in copy ? copy.range : undefined));
  return range && otherRange ? overlaps(range, otherRange) : one.segmentId === other.segmentId;
}

/** Of these copies, returns those for whose keys a stored cursor has no copy yet. */
export function firstCopies(copies: readonly LastCopy[], { lastCopies = [] }: CursorRecord): readonly LastCopy[] {
  return copies.filter((copy) => !lastCopies.some((stored) => sharesKeys(copy, stored)));
}

function isSameSegment(one: RemoteSegmentId | undefined, other: RemoteSegmentId | undefined): boolean {
  return one?.segmentId === other?.segmentId && one?.createdAtMs === other?.createdAtMs;
}

/** The remote segments that have stored a copy within an incomplete chunked message. */
export function holdersOf(floors: readonly SeenFloor[] = []): readonly RemoteSegmentId[] {
  return floors.flatMap(({ heldIn }) => heldIn ?? []);
}

function heldFloorIn({ floors = [] }: CursorRecord, segment: RemoteSegmentId): SeenFloor | undefined {
  return floors.find(({ heldIn }) => isSameSegment(heldIn, segment));
}

/** The last copy that a remote segment has stored within an incomplete chunked message, under the present producer name. */
export function heldCopyIn(record: CursorRecord, segment: RemoteSegmentId): SourcePosition | undefined {
  const position = heldFloorIn(record, segment)?.watermark;
  return isAfter(position, record.renamed?.after) ? position : undefined;
}

/** Gives a place without a last copy the range of its held floor, if it has one. */
export function withHeldRange(record: CursorRecord, place: CopyPlace): CopyPlace & Pick<LastCopy, 'range'> {
  const held = heldFloorIn(record, place);
  return 'position' in place || held === undefined ? place : { ...place, range: held.range };
}

/** The remote segments on which a cursor relies. With dedup windows, `remoteCreatedAtMs` has those that have only floors. */
export function copyPlacesOf(
  { lastCopies = [], remoteCreatedAtMs = {}, floors }: CursorRecord,
  hasWindows: boolean,
): readonly CopyPlace[] {
  const others = Object.entries(hasWindows ? remoteCreatedAtMs : {}).map(([id, createdAtMs]) => ({
    segmentId: Number(id),
    createdAtMs,
  }));
  const all = [...lastCopies, ...others, ...holdersOf(floors)];
  return all.filter((place) => all.find((first) => isSameSegment(first, place)) === place);
}

/** Keeps the highest floor of each range. */
export function withFloor(floors: readonly SeenFloor[], { range, watermark }: SeenFloor): readonly SeenFloor[] {
  const known = floors.find((floor) => floor.heldIn === undefined && equalRanges(floor.range, range));
  if (hasReached(known?.watermark, watermark)) return floors;
  return [...floors.filter((floor) => floor !== known), { range, watermark }];
}

/** Adds a copy within an incomplete chunked message. It stands in for the earlier ones of its keys, whose floors its send replaces. */
export function withHeldFloor(floors: readonly SeenFloor[], held: SeenFloor): readonly SeenFloor[] {
  const isLater = (floor: SeenFloor) =>
    isSameSegment(floor.heldIn, held.heldIn) && isAfter(floor.watermark, held.watermark);
  if (floors.some(isLater)) return floors;
  const isReplaced = ({ heldIn, range, watermark }: SeenFloor) =>
    heldIn !== undefined && overlaps(range, held.range) && hasReached(held.watermark, watermark);
  return [...floors.filter((floor) => !isReplaced(floor)), held];
}

/**
 * The floors that the active segments of a healthy remote show when this segment is pruned. After the cursor, an incomplete
 * chunked message can keep a watermark below a floor that it has replaced.
 */
export function floorsDueAfter(record: CursorRecord, pruned: RemoteSegmentId): readonly SeenFloor[] {
  const { floors = [], settled } = record;
  const due = floors.filter(
    ({ heldIn, watermark }) =>
      heldIn === undefined || (isSameSegment(heldIn, pruned) && hasReached(settled, watermark)),
  );
  return floorsUpTo({ ...record, floors: due }, settled);
}

/** The floors that show more than the last copies do. */
export function uncoveredFloors(floors: readonly SeenFloor[], lastCopies: readonly LastCopy[]): readonly SeenFloor[] {
  return floors.filter(({ range, watermark }) => {
    const reached = lastCopies.filter(({ position }) => hasReached(position, watermark));
    const ranges = reached.flatMap((copy) => copy.range ?? []);
    return !coverTogether(ranges, range);
  });
}

/** The floors of a cursor, cut at a position. */
export function floorsUpTo({ floors = [] }: CursorRecord, upTo: SourcePosition | undefined): readonly SeenFloor[] {
  return upTo === undefined ? [] : floors.map((floor) => ({ ...floor, watermark: earliest(floor.watermark, upTo) }));
}

/** How many cursors and notes of pruned segments are kept. */
export const KEPT_PRUNED = 100;

/**
 * Of the drained cursors of deleted segments, returns the ids of those that stay, because a backup of the source can bring their
 * segments back. A segment without a cursor would count as never sent. The segments that were in use last come first.
 */
export function restorableIds(
  deleted: ReadonlyMap<number, CursorRecord>,
  { nextSegmentId }: Pick<Layout, 'nextSegmentId'>,
): ReadonlySet<number> {
  const usedAtMs = ({ createdAtMs = 0, caughtUpAtMs = 0, lastRead }: CursorRecord) =>
    Math.max(createdAtMs, caughtUpAtMs, lastRead?.publishedUpToMs ?? 0);
  // A cursor without a creation time would also apply to the segment of a recreated topic.
  const pruned = [...deleted].filter(([id, { createdAtMs = 0 }]) => id < nextSegmentId && createdAtMs > 0);
  pruned.sort(([a, one], [b, other]) => usedAtMs(other) - usedAtMs(one) || b - a);
  return new Set(pruned.slice(0, KEPT_PRUNED).map(([id]) => id));
}

/**
 * The position up to which the remote has the entries of a restored source, whose subscription is at `acknowledged`. If the remote
 * has lost copies before that position, the source may have lacked their entries when they were sent again. Only a remote that is
 * read back can get them once more without a second copy.
 */
export function replicatedUpTo(
  { settled, stepBack: step }: CursorRecord,
  acknowledged: SourcePosition | undefined,
  hasWindows: boolean,
): SourcePosition | undefined {
  const upTo = earliest(acknowledged, settled);
  const wasSentAgain = step !== undefined && step.side !== 'source' && hasReached(step.to, upTo);
  return wasSentAgain && !hasWindows ? earliest(upTo, step.from) : upTo;
}

/**
 * The source has given other entries the positions after `from`. A remote with dedup windows would take them for duplicates, so
 * the segment gets a new producer name. The copies up to `from` stay evidence, because the remote may be restored too.
 *
 * If the entries up to `survivor` are known to be from before the restore, only the later positions are reused. The cursor still
 * goes back to `from`, because the remote may lack some of those entries.
 */
export function afterSourceWentBack(
  record: CursorRecord,
  step: StepBack,
  hasWindows: boolean,
  survivor?: SourcePosition,
): CursorRecord {
  const { atMs } = step;
  const from = survivor ?? step.from;
  const { lastCopies, remoteCreatedAtMs, renamed, incompleteUpTo, ...rest } = rewound(record, step);
  const incomplete = earliest(incompleteUpTo, from);
  const kept = {
    ...rest,
    stepBack: { ...step, ...(from && { from }) },
    skipped: rest.skipped.filter((position) => hasReached(from, position)),
    ...(incomplete && { incompleteUpTo: incomplete }),
  };
  if (!hasWindows) return { ...kept, ...(lastCopies && { lastCopies }) };
  const after = renamed === undefined ? from : earliest(renamed.after, from);
  const earlierMs = Math.max(renamed?.atMs ?? 0, record.createdAtMs ?? 0);
  const withNewName = { ...kept, renamed: { atMs: Math.max(atMs, earlierMs + 1), ...(after && { after }) } };
  // A cursor has only the first and the last name. Copies under a name in between would seem lost.
  if (after === undefined || renamed !== undefined) return withNewName;
  const copies = lastCopies?.map((copy) => ({ ...copy, position: earliest(copy.position, after) }));
  return {
    ...withNewName,
    ...(copies && { lastCopies: copies }),
    ...(record.floors && { floors: floorsUpTo(record, after) }),
    ...(remoteCreatedAtMs && { remoteCreatedAtMs }),
  };
}

/** The remote may lack the copies of all entries after `from`. `lost` has the remote segments that have lost their last copy. */
export function afterRemoteWentBack(record: CursorRecord, step: StepBack, lost: ReadonlySet<number>): CursorRecord {
  const lastCopies = (record.lastCopies ?? []).filter(({ segmentId }) => !lost.has(segmentId));
  const { remoteCreatedAtMs: _, ...rest } = rewound(record, step);
  return { ...rest, lastCopies };
}

/** Without checkpoints, a remote that is read back is searched from its start, so that no copy is sent twice. */
export function withoutCheckpoints({ readBack, searchedTo, remoteCreatedAtMs, ...rest }: CursorRecord): CursorRecord {
  // The other times name segments that show copies by their floors. They stay evidence.
  const floored = Object.entries(remoteCreatedAtMs ?? {}).filter(
    ([id]) => !rest.checkpoints.has(Number(id)) && !searchedTo?.has(Number(id)),
  );
  return {
    ...rest,
    checkpoints: new Map(),
    ...(floored.length > 0 && { remoteCreatedAtMs: Object.fromEntries(floored) }),
  };
}

function rewound(record: CursorRecord, step: StepBack): CursorRecord {
  const { settled, settledAtMs, emptyUpTo, lastRead, noted, floors, ...rest } = withoutCheckpoints(record);
  return withStepBack({ ...rest, ...(step.from && { settled: step.from }), drained: false }, step);
}
