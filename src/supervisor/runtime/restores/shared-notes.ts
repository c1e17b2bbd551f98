/**
 * After a restore of either cluster, the subscription on the source shows how far replication had come. While cursor writes are
 * shared, the subscription stays behind, and the note on the source shows that instead.
 */

import { isAfter, type SourcePosition } from '../../../modules/entry/index.js';
import { noteOf } from '../../core/replication/index.js';
import type { CursorRecord } from '../../ports/index.js';
import type { Source } from '../source.js';

/** Returns the position that the subscription would have without shared writes, if that is after `known`. */
export async function sharedPosition(
  source: Source,
  segmentId: number,
  { createdAtMs }: CursorRecord,
  known: SourcePosition | undefined,
): Promise<SourcePosition | undefined> {
  const { isShared, stored, lastRead } = noteOf(source.notes?.known?.() ?? [], segmentId, createdAtMs) ?? {};
  if (!isShared || lastRead === undefined || !isAfter(stored, known)) return undefined;
  // The backup of the state topic can be newer than that of the segment.
  return (await source.history.holds(segmentId, lastRead)) ? stored : undefined;
}
