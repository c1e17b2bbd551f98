/** Finds the entries that a restored source had before its restore, and that its cursor has not passed. */

import { isStamp } from '../../../modules/dedup-keys/internal.js';
import { earliest, hasReached, isSameEntry, later, type SourcePosition } from '../../../modules/entry/index.js';
import type { SourceSegment } from '../../../modules/fit-checks/index.js';
import { timeOfDay } from '../../../platform/index.js';
import { type CursorRecord, entryChecksum, precedesCopy } from '../../core/replication/index.js';
import { Copies, type CopyPorts } from './lost-copies.js';
import { entriesBetween } from './newer-entries.js';

/**
 * Returns the last entry after `after` that the dedup windows show to be from before the restore; undefined if there is none. A log
 * only grows, so all entries before that entry are from before the restore too.
 */
export async function lastSurvivor(
  ports: CopyPorts,
  segment: SourceSegment,
  { record, after }: { readonly record: CursorRecord; readonly after: SourcePosition | undefined },
  signal: AbortSignal,
): Promise<SourcePosition | undefined> {
  if (ports.remoteLayout() === undefined) throw new Error("the remote's layout is not known yet");
  const copies = new Copies(ports, segment, record, signal);
  const answers = await Promise.all(copies.touched.map(({ segmentId }) => copies.windowIn(segmentId)));
  const windows = answers.flatMap((window) => window ?? []);
  const marks = windows.flatMap((window) => [window, ...(window.floors ?? [])]);
  const stamps = windows.map(({ stamp }) => stamp).filter(isStamp);
  // A snapshot of a machine takes its clock back too. New entries would then look old.
  const trusted = stamps.every(([atMs]) => atMs <= timeOfDay(ports.clock)) ? stamps : [];

  const sent = marks.reduce<SourcePosition | undefined>((last, { watermark }) => later(last, watermark), undefined);
  const end = earliest(
    sent && { ledgerId: sent.ledgerId, entryId: sent.entryId },
    await ports.source.lastPosition(segment.segmentId),
  );
  if (end === undefined || hasReached(after, end)) return undefined;
  let survivor: SourcePosition | undefined;
  for await (const { position, bytes } of entriesBetween(ports, segment.segmentId, after, end, signal)) {
    const isLastCopy = marks.some(
      ({ watermark, checksum }) => watermark && isSameEntry(watermark, position) && checksum === entryChecksum(bytes),
    );
    if (isLastCopy || precedesCopy(bytes, trusted)) survivor = position;
  }
  return survivor;
}
