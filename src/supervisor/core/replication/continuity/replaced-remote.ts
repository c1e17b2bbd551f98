/**
 * A remote without dedup windows that is deleted and created again is not refilled, because the deletion may have been the purpose. So
 * its lost copies are reported. The report belongs to the whole direction, and is stored beside the acceptance of reports.
 */
import type { Layout } from '../../../../modules/layout/index.js';
import { createdAtMsOf, segmentFact } from '../../../../modules/layout/index.js';
import type { CursorRecord } from '../cursor/cursor-record.js';
import { REPLACED_REMOTE } from '../cursor/losses.js';
import { ACCEPTED_ID, sessionRecord } from '../cursor/reset.js';

type Segments = Pick<Layout, 'segments'>;

/** Returns the record for `ACCEPTED_ID` with a new report, or without one that has ended. Undefined if the stored record is right. */
export function replacedRemoteReport(
  source: Segments,
  remote: Segments,
  records: ReadonlyMap<number, CursorRecord>,
): CursorRecord | undefined {
  const { losses: [report] = [], ...rest } = records.get(ACCEPTED_ID) ?? sessionRecord(0);
  // The time of a report is that of the new topic. So each copy in an older topic is reported, however long its cursor stays.
  const beganAtMs = Math.min(...Array.from(remote.segments.values(), createdAtMsOf));
  const isUnreported = (createdAtMs: number) => createdAtMs >= (report?.atMs ?? 0) && createdAtMs < beganAtMs;
  const hasLostCopy = ([id, { createdAtMs = 0, settled, lastCopies = [] }]: [number, CursorRecord]) =>
    settled !== undefined &&
    segmentFact(source, id, createdAtMs) !== 'replaced' &&
    lastCopies.some(
      (copy) => isUnreported(copy.createdAtMs) && segmentFact(remote, copy.segmentId, copy.createdAtMs) === 'replaced',
    );
  if ([...records].some(hasLostCopy)) {
    const atMs = Math.max(beganAtMs, (rest.acceptedUpToMs ?? -1) + 1);
    return { ...rest, losses: [{ certainty: 'certain', atMs, cause: REPLACED_REMOTE }] };
  }
  return report !== undefined && isCreatedAfter(source, report.atMs) ? rest : undefined;
}

/** For a remote with dedup windows, whose report comes from `afterRemoteDeletion`. Undefined unless that report has ended. */
export function withoutEndedReport(
  source: Segments,
  remote: Segments,
  records: ReadonlyMap<number, CursorRecord>,
): CursorRecord | undefined {
  return replacedRemoteReport(source, remote, new Map([...records].filter(([id]) => id === ACCEPTED_ID)));
}

/** A source that is created again too has none of the lost messages. */
function isCreatedAfter({ segments }: Segments, atMs: number): boolean {
  return [...segments.values()].some((one) => one.createdAtEpoch === 0 && createdAtMsOf(one) > atMs);
}
