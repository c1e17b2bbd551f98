/**
 * After a restore of the source, a segment sends under a new producer name. A dedup window knows the copies from
 * before the restore only under the first name, so both names must be asked.
 */

import { type SegmentIdentity, segmentIdentity } from '../../../modules/dedup-keys/internal.js';
import { earliest, hasReached, isAfter, type SourcePosition } from '../../../modules/entry/index.js';
import type { LastCopy } from '../../core/replication/index.js';
import type { CursorRecord, RemoteTopic, WatermarkResult } from '../../ports/index.js';

export type KnownWindow = Extract<WatermarkResult, { type: 'known' }>;

/** Asks one remote segment which entries of a source segment it has, under the present or the first name. */
export async function askUnderBothNames(
  sourceSegmentId: number,
  { renamed, createdAtMs = 0 }: CursorRecord,
  ask: (source: SegmentIdentity) => Promise<WatermarkResult>,
): Promise<WatermarkResult> {
  const present = await ask(segmentIdentity(sourceSegmentId, renamed?.atMs ?? createdAtMs));
  const after = renamed?.after;
  if (present.type !== 'known' || after === undefined || hasReached(present.watermark, after)) return present;
  const first = await ask(segmentIdentity(sourceSegmentId, createdAtMs));
  if (first.type !== 'known') return first;
  const older = upToRenaming(first, after);
  // Only the present name can have a send whose entry a further restore of the source has removed.
  const last = present.last !== undefined && { last: present.last };
  const further = hasReached(present.watermark, older.watermark) ? present : { ...older, ...last };
  const keepsFloors = present.floors !== undefined || older.floors !== undefined;
  return keepsFloors ? { ...further, floors: [...(present.floors ?? []), ...(older.floors ?? [])] } : further;
}

/** Cuts the window of the first name at `after`. Its later positions name entries that the source has lost. */
export function upToRenaming({ watermark, floors }: KnownWindow, after: SourcePosition): KnownWindow {
  const cutFloors = floors?.map(({ checksum: _, ...floor }) => ({
    ...floor,
    watermark: earliest(floor.watermark, after),
  }));
  return {
    type: 'known',
    ...(watermark && { watermark: earliest(watermark, after) }),
    checksum: undefined,
    floors: cutFloors,
    last: undefined,
  };
}

/** The last copies that are certainly under the first name. After a further restore, they may have been sent again. */
export function firstNameCopies(record: CursorRecord): readonly LastCopy[] {
  const { renamed, stepBack, earlierStepBacks, lastCopies = [] } = record;
  if (stepBack?.side !== 'source' || earlierStepBacks !== undefined) return [];
  return lastCopies.filter(({ position }) => hasReached(renamed?.after, position));
}

/**
 * True if the remote has lost a copy under the first name, and has stored a later one under the present name. A send
 * cannot name a previous copy under another name, so a restored remote accepts the first one.
 */
export async function hidesLostCopy(
  remote: Pick<RemoteTopic, 'watermark'>,
  sourceSegmentId: number,
  { renamed, createdAtMs = 0 }: CursorRecord,
  copy: LastCopy,
): Promise<boolean> {
  const ask = (atMs: number) => remote.watermark(segmentIdentity(sourceSegmentId, atMs), copy.segmentId);
  const present = await ask(renamed?.atMs ?? createdAtMs);
  if (knownOf(present, copy.segmentId).watermark === undefined) return false;
  const first = await ask(createdAtMs);
  const { watermark } = knownOf(first, copy.segmentId);
  return first.type === 'known' && isAfter(copy.position, watermark);
}

/** Under a further name, the next check sees the hidden loss, and the remote accepts the lost entries. */
export function withNextName(record: CursorRecord, nowMs: number): CursorRecord {
  const { renamed } = record;
  return { ...record, drained: false, renamed: { ...renamed, atMs: Math.max(nowMs, (renamed?.atMs ?? 0) + 1) } };
}

/** Throws if the remote has not answered. */
export function knownOf(result: WatermarkResult, segmentId: number): KnownWindow {
  if (result.type === 'known') return result;
  if (result.type === 'pruned' || result.type === 'unsupported')
    return { type: 'known', checksum: undefined, floors: undefined, last: undefined };
  throw new Error(`the watermark of segment ${segmentId}: ${result.reason}`);
}
