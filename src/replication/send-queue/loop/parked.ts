/**
 * Decides what a segment can do without a loop: send a few batches that fit, pass copies from other clusters, and release batches. Each
 * function takes a record and facts. Each unusual case is left to a loop, which goes on from the record.
 */
import { formatOffer } from '../../../modules/dedup-keys/index.js';
import { hasReached, isAfter, later, type SourcePosition } from '../../../modules/entry/index.js';
import { ANY_BUCKET, fitInto } from '../../../modules/fit-checks/internal.js';
import { keyIn } from '../life.js';
import { dropsIn, openHoleIn, seenUpTo } from './drops.js';
import { batchOf, highestOf, includes, spans, withProofs } from './evidence.js';
import { isSkipped } from './exclusions.js';
import { lossesIn } from './losses.js';
import { inheritanceOf, lacksFirst, type Progress } from './progress.js';
import { withLasting } from './progress-merge.js';
import type { ReadBatch } from './reads.js';
import { type ReleaseRecord, releasedUpTo, withMark } from './release.js';
import type { RunRequest } from './runs.js';
import type { SegmentRecord } from './segment-record.js';
import { COPY_BYTES } from './settings.js';
import type { View } from './view.js';

/** The batches that a segment sends without a loop, at most. A new process also reads at most so many released copies again. */
export const DIRECT_BYTES = 256 * 1024;
/** Each mark costs a check and a save, which all writes since the last mark share. */
const MARKS_PER_LAG = 2;
const FRESH_MS = 3_000;

const NO_RELEASE: ReleaseRecord = { marks: [], lasted: undefined };

/** The time of the ticks, and the option `maxReplicaLagMs`. */
export interface ReleaseTime {
  readonly nowMs: number;
  readonly lagMs: number;
}

/** The result of some reads after `readUpTo` of a record. */
export interface Sighting<Data> {
  /** The batches of local producers. */
  readonly own: readonly ReadBatch<Data>[];
  /** The copies from other clusters that follow them. */
  readonly copies: { readonly upTo: SourcePosition; readonly bytes: number } | undefined;
  readonly deletedUpTo: SourcePosition | undefined;
  /** True if the reads include each batch that the segment had before them. */
  readonly hasEnded: boolean;
  /**
   * The batch at `readUpTo`, whose absence can show a restore. If it is `deleted`, each earlier batch is gone too. If it is `unread`, no copy
   * has been passed.
   */
  readonly anchor: 'present' | 'deleted' | 'missing' | 'unread';
}

/** The segment has no unknown batch up to here. */
export function readUpTo({ progress, copies }: SegmentRecord): SourcePosition | undefined {
  return copies?.upTo ?? seenUpTo(progress);
}

/** True if the segment is active, and nothing is known of it that needs the care of a loop. */
export function isPlain({ state, segment, progress, troubles, stray }: SegmentRecord): boolean {
  const isTroubled = (troubles?.blockage ?? stray ?? openHoleIn(progress) ?? dropsIn(progress)) !== undefined;
  return (
    state === 'copying' && segment.state === 'active' && !isTroubled && !isAfter(lastCopyOf(progress), progress.cursor)
  );
}

/** The record of a segment that no loop of this process has had. It counts only after `withView`. */
export function firstRecord(
  known: Pick<SegmentRecord, 'segment' | 'producer' | 'storeLife' | 'progress'>,
  lagMs: number,
): SegmentRecord {
  const { progress } = known;
  return {
    ...known,
    state: 'copying',
    cover: undefined,
    confirmed: undefined,
    deletableUpTo: releasedUpTo(progress, progress, undefined, lagMs),
    isDrained: false,
    needsCheck: true,
    release: undefined,
    troubles: undefined,
  };
}

/** Takes the first view of the destination. Returns undefined unless it shows exactly the copies that the progress names. */
export function withView(record: SegmentRecord, view: View, { nowMs, lagMs }: ReleaseTime): SegmentRecord | undefined {
  const { segment, producer, progress } = record;
  const { range } = segment;
  const shown = view.evidenceOf(keyIn(producer, progress.life), range);
  if (!shown.every((proof) => includes(progress.evidence, proof))) return undefined;
  if (lossesIn(view, { producer, range }, progress, () => true) !== undefined) return undefined;
  const release = lagMs === 0 ? undefined : withMark(NO_RELEASE, progress, nowMs, lagMs / MARKS_PER_LAG);
  return { ...record, cover: view.coverOf(range), confirmed: progress.cursor, release };
}

/** True if a loop must judge what the reads have found: a deletion that can be a loss, or a sign of a restore. */
export function isSuspect<Data>(record: SegmentRecord, { deletedUpTo, anchor }: Sighting<Data>): boolean {
  const { progress, deletableUpTo } = record;
  if (anchor === 'missing' || isAfter(deletedUpTo, seenUpTo(progress))) return true;
  if (anchor !== 'deleted') return false;
  // A host names each batch that it deletes, apart from copies.
  const explained = [deletedUpTo, deletableUpTo, progress.lasting?.cursor].reduce(later);
  return isAfter(readUpTo(record), explained) || isAfter(lastCopyOf(progress), deletedUpTo);
}

/** True if a failover, or a limit of size, has removed copies that were not released. Reading again from the cursor is all that this needs. */
export function hasLostCopies<Data>(record: SegmentRecord, sighting: Sighting<Data>): boolean {
  const { copies, deletableUpTo, progress } = record;
  return copies !== undefined && !isAfter(deletableUpTo, progress.cursor) && isSuspect(record, sighting);
}

/** Returns undefined unless all batches can go verbatim. The offer names the last copy, so a destination that lacks it answers `gap`. */
export function requestFor<Data>(
  { producer, segment, progress, cover }: SegmentRecord,
  batches: readonly ReadBatch<Data>[],
  maxRequestBytes: number,
): RunRequest<Data> | undefined {
  const [first] = batches;
  const goesVerbatim = ({ position, life, bytes, stamp = ANY_BUCKET }: ReadBatch<Data>): boolean =>
    life === progress.life &&
    bytes + COPY_BYTES <= maxRequestBytes &&
    fitInto(cover, stamp).kind === 'verbatim' &&
    !isSkipped(progress, position);
  if (first === undefined || cover === undefined || !batches.every(goesVerbatim)) return undefined;
  // The first copy for a range of keys must not overtake the copies of an ancestor.
  const isFirstOfAll = progress.evidence.length === 0 && inheritanceOf(producer, progress).length === 0;
  if (!isFirstOfAll && !spans(progress.evidence, segment.range)) return undefined;
  const previous = highestOf(progress.evidence);
  const offer = formatOffer({ position: first.position, previous, lowestHash: 0, sourceRange: segment.range });
  const run = { segmentId: cover.segmentId, createdAtMs: cover.createdAtMs, offer, batches };
  return { producer: keyIn(producer, progress.life), runs: [run] };
}

/** Takes the batches that the destination has confirmed. The store learns of them with their release. */
export function withSent<Data>(
  record: SegmentRecord,
  batches: readonly ReadBatch<Data>[],
  { nowMs, lagMs }: ReleaseTime,
): SegmentRecord {
  const cursor = batches.at(-1)?.position;
  if (cursor === undefined) return record;
  const { progress: before, segment, saved = before, release = NO_RELEASE } = record;
  const evidence = withProofs(before.evidence, [{ range: segment.range, upTo: cursor }]);
  const progress = { ...before, cursor, evidence, first: lacksFirst(before) ? batches[0]?.position : before.first };
  const marked = lagMs === 0 ? undefined : withMark(release, progress, nowMs, lagMs / MARKS_PER_LAG);
  return { ...record, progress, saved, confirmed: cursor, release: marked, copies: undefined };
}

/**
 * Takes a sighting whose own batches are all confirmed. Copies become deletable without a call of the destination, and without a save.
 * But they too must outlast the lag of a replica, because a failover can give their positions to new batches.
 */
export function withCopies<Data>(record: SegmentRecord, sighting: Sighting<Data>, time: ReleaseTime): SegmentRecord {
  const { copies: before } = record;
  const upTo = sighting.copies?.upTo ?? before?.upTo;
  if (upTo === undefined || sighting.anchor === 'unread') return record;
  const bytes = (before?.bytes ?? 0) + (sighting.copies?.bytes ?? 0);
  const newMark = { upTo, sinceMs: time.nowMs };
  const oldest = before?.mark ?? newMark;
  const isRipe = time.nowMs >= oldest.sinceMs + time.lagMs && isCursorReleased(record);
  const deletableUpTo = isRipe ? later(record.deletableUpTo, oldest.upTo) : record.deletableUpTo;
  const mark = isAfter(upTo, deletableUpTo) ? (isRipe ? newMark : oldest) : undefined;
  const passed = { ...record, deletableUpTo, copies: { upTo, bytes, mark } };
  return isRipe && bytes >= DIRECT_BYTES ? withCursorAtRelease(passed, oldest.upTo) : passed;
}

/** Takes a check that has found all copies of the record, and that has begun at this time. */
export function withCheck(record: SegmentRecord, { nowMs, lagMs }: ReleaseTime): SegmentRecord {
  const { progress: before, release = NO_RELEASE } = record;
  const ripe = release.marks.findLast(({ sinceMs }) => nowMs >= sinceMs + lagMs);
  if (ripe === undefined || !isPlain(record)) return record;
  const { cursor, evidence, heals, drainedSeal } = ripe.progress;
  const marks = release.marks.slice(release.marks.indexOf(ripe) + 1);
  const progress = withLasting(before, { cursor, evidence });
  const checked = { ...record, progress, release: { marks, lasted: { cursor, heals, drainedSeal } } };
  return withSaved(checked, record.saved ?? before, lagMs);
}

/** Takes the progress that the store has now. */
export function withSaved(record: SegmentRecord, saved: Progress, lagMs: number): SegmentRecord {
  const { progress, release } = record;
  const deletableUpTo = later(record.deletableUpTo, releasedUpTo(saved, progress, release?.lasted, lagMs));
  return { ...record, saved: saved === progress ? undefined : saved, deletableUpTo };
}

/**
 * True if a save would release batches, or would be the first sign that the topic has exchanged copies. An old cursor alone does no harm,
 * because the windows of the destination drop each repeat.
 */
export function needsSave({ progress, saved }: SegmentRecord, lagMs: number): boolean {
  if (saved === undefined) return false;
  return (
    lagMs === 0 || saved.lasting !== progress.lasting || (saved.evidence.length === 0 && progress.evidence.length > 0)
  );
}

/** True if a look should also search for a restore: before a release, and just after a batch, which a failover would remove first. */
export function needsAnchor(record: SegmentRecord, { nowMs, lagMs }: ReleaseTime): boolean {
  const marks = [record.release?.marks.at(-1), record.copies?.mark];
  const isFresh = marks.some((mark) => mark !== undefined && nowMs < mark.sinceMs + FRESH_MS);
  return isFresh || lookDueMs(record, lagMs) <= nowMs;
}

/** When a check of the destination would release batches. */
export function checkDueMs({ release }: SegmentRecord, lagMs: number): number {
  return (release?.marks[0]?.sinceMs ?? Number.POSITIVE_INFINITY) + lagMs;
}

/** When a look at the source would release batches. */
export function lookDueMs(record: SegmentRecord, lagMs: number): number {
  if (!isPlain(record)) return Number.POSITIVE_INFINITY;
  if (needsSave(record, lagMs)) return 0;
  const mark = isCursorReleased(record) ? record.copies?.mark : undefined;
  return (mark?.sinceMs ?? Number.POSITIVE_INFINITY) + lagMs;
}

function withCursorAtRelease(record: SegmentRecord, cursor: SourcePosition): SegmentRecord {
  const { progress: before, saved = before, release, copies } = record;
  const progress = withLasting({ ...before, cursor }, { cursor, evidence: before.evidence });
  const lasted = { cursor, heals: before.heals, drainedSeal: before.drainedSeal };
  return {
    ...record,
    progress,
    saved,
    confirmed: cursor,
    release: release && { marks: [], lasted },
    copies: copies !== undefined && isAfter(copies.upTo, cursor) ? { ...copies, bytes: 0 } : undefined,
  };
}

function isCursorReleased({ progress, deletableUpTo }: SegmentRecord): boolean {
  return hasReached(deletableUpTo, progress.cursor);
}

function lastCopyOf({ evidence }: Progress): SourcePosition | undefined {
  const last = highestOf(evidence);
  return last && batchOf(last);
}
