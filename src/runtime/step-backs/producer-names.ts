/**
 * After a restore of the source, a segment sends under a new producer name. A dedup window knows the copies from
 * before the restore only under the first name, so both names must be asked.
 */
import { type SegmentIdentity, segmentIdentity } from '../../modules/dedup-keys/internal.js';
import { earliest, hasReached, type SourcePosition } from '../../modules/entry/index.js';
import type { CursorRecord, WatermarkResult } from '../../ports/index.js';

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
  const further = hasReached(present.watermark, older.watermark) ? present : older;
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
    ...(cutFloors && { floors: cutFloors }),
  };
}
