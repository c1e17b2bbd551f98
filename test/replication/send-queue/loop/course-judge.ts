/** Judges one direction of a course: each message arrives once and in order, or lies in a reported range, and no report is false. */
import { formatSourcePosition, parseSourcePosition } from 'isthmus/dedup-keys';
import { hashKey, type SourcePosition, segmentHash } from 'isthmus/send-queue';
import { expect } from 'vitest';
import type { Written } from './cluster.js';
import { KEYS, type Kind } from './course.js';
import { type Host, isUpTo, type Told } from './course-host.js';

export function judge(source: Host, destination: Host, kind: Kind): void {
  const { name } = source.cluster;
  for (const loop of source.loops) expect(loop.status()).toMatchObject({ isCaughtUp: true });
  const falseReports = source.told.filter(
    (told) => !isTrue(told, source, kind) && !isLossOfReturned(told, source, destination),
  );
  expect(falseReports.map(({ report }) => `${name} ${report.code}: ${report.message}`)).toEqual([]);

  const losses = source.told.filter(({ report }) => report.code === 'trimmed');
  const restores = source.told.filter(
    ({ report }) => ['sourceRestored', 'reusedPositions'].includes(report.code) && report.upTo !== undefined,
  );
  const own = source.cluster.rows.history.filter(({ isCopy }) => !isCopy);
  const copies = destination.cluster.rows.history.filter(({ isCopy }) => isCopy);
  for (const key of KEYS) {
    const isReported = (batch: Written): boolean => {
      const isIn = (told: Told) => coversKey(told, key) && covers(told, batch.segment.segmentId, batch.position);
      const isTrimmed = losses.some((told) => told.written.includes(batch) && isIn(told));
      return isTrimmed || (hasReturned(batch, source) && restores.some(isIn));
    };
    const got = valuesOf(copies, key);
    expect(new Set(got).size, `duplicates of ${key} from ${name}`).toBe(got.length);
    // A reported message has no promised order: a late request can still bring it, after those of a child segment.
    const promised = own.filter((batch) => !isReported(batch));
    const sent = valuesOf(promised, key);
    // The destination keeps the copies of messages that the source has lost.
    const arrived = got.filter((value) => sent.includes(value));
    expect(arrived, `${key} from ${name}`).toEqual(sent);
  }
}

/** A failover between a read and its report can bring a deleted batch back. The report is true if that batch never arrives. */
function isLossOfReturned(told: Told, source: Host, destination: Host): boolean {
  if (told.report.code !== 'trimmed' || told.restores.source === 0) return false;
  const copies = destination.cluster.everWritten.filter(({ isCopy }) => isCopy);
  return told.written.some((batch) => {
    const wasDeleted = source.deletedEarly.some(({ position }) => position === batch.position);
    const isLost = batch.data.some(({ key, value }) => !valuesOf(copies, key).includes(value));
    return !batch.isCopy && wasDeleted && isLost && covers(told, batch.segment.segmentId, batch.position);
  });
}

function coversKey({ report }: Told, key: string): boolean {
  const [, start = '0', end = 'ffff'] = /the keys (\w{4})-(\w{4})/.exec(report.message) ?? [];
  const hash = segmentHash(hashKey(key));
  return Number.parseInt(start, 16) <= hash && hash <= Number.parseInt(end, 16);
}

/** True if a batch does not follow all earlier batches of its segment, because a clock was set back after a restore. */
function hasReturned(batch: Written, { cluster: { everWritten } }: Host): boolean {
  const { segmentId, createdAtMs } = batch.segment;
  return everWritten.slice(0, everWritten.indexOf(batch)).some(({ segment, position }) => {
    return segment.segmentId === segmentId && segment.createdAtMs === createdAtMs && isUpTo(batch.position, position);
  });
}

function valuesOf(batches: readonly Written[], key: string): string[] {
  return batches.flatMap(({ data }) => data.flatMap((message) => (message.key === key ? [message.value] : [])));
}

/** A report about ancestors names a segment that the source still has, and no range. It covers the pruned older segments. */
function covers({ report, isPruned }: Told, segmentId: number, position?: SourcePosition): boolean {
  if (/pruned (an ancestor|that segment)/.test(report.message)) {
    return segmentId < (report.segmentId as number) && isPruned(segmentId);
  }
  if (segmentId !== report.segmentId) return false;
  if (position === undefined) return report.upTo === undefined;
  const [after, upTo] = [report.after, report.upTo].map((text) => (text ? parseSourcePosition(text) : undefined));
  return !isUpTo(position, after) && (upTo === undefined || isUpTo(position, upTo));
}

function isTrue(told: Told, source: Host, kind: Kind): boolean {
  const { report, missing, undone, uncopied, restores } = told;
  const isOfSegment = ({ segment }: Written) => segment.segmentId === report.segmentId;
  if (report.code === 'restored') return uncopied.some(isOfSegment);
  if (report.code === 'sourceRestored') {
    if (report.upTo === undefined) return restores.source > 0;
    return undone.some((one) => isOfSegment(one) && formatSourcePosition(one.position) === report.upTo);
  }
  // A read can fail for a pruned segment that a restore then brings back.
  if (report.code === 'callFailed') return restores.source > 0 && report.message.includes('has no segment');
  if (report.code === 'reusedPositions') {
    const { everWritten } = source.cluster;
    return everWritten.some((one) => covers(told, one.segment.segmentId, one.position) && hasReturned(one, source));
  }
  if (report.code !== 'trimmed') return false;
  if (missing.some(({ segment, position }) => covers(told, segment.segmentId, position))) return true;

  // A doubt is right only if the host has deleted something there too early for this destination.
  if (!report.message.includes('can be missing')) return false;
  // Without deletedUpTo, a restore that has emptied a segment can look like a deletion.
  if (undone.some(isOfSegment) && !source.habits.namesDeletions) return true;
  // A descendant that is pruned too early takes with it the record that a second loop has drained this segment.
  const isRecordGone = source.deletedEarly.some((one) => !one.position && one.segmentId > (report.segmentId as number));
  if (isRecordGone && source.habits.hasSlowLoop && report.message.includes('pruned this segment')) return true;
  // The destination must have lost a copy of the very segments that the report names.
  const isCopyLost = uncopied.some((one) => isOfSegment(one) || covers(told, one.segment.segmentId));
  const isBackupTooOld = kind.hasOldBackups === true && kind.retention !== 'none' && isCopyLost;
  return isBackupTooOld || source.deletedEarly.some(({ segmentId, position }) => covers(told, segmentId, position));
}
