/** The progress that the continuous audit of one direction stores between two comparisons, and its form as JSON. */

import type { SegmentPlace, SourcePosition } from '../../../modules/entry/index.js';
import { isLegacy, type Layout, type Segment, segmentFact } from '../../../modules/layout/index.js';
import {
  converted,
  entry,
  flag,
  integer,
  list,
  map,
  optional,
  or,
  record,
  text,
  tuple,
  versioned,
} from '../forms/index.js';
import { continuity } from '../replication/index.js';
import type { ComparedSpan, CopyMark } from './copy-marks.js';
import type { Gap } from './gaps.js';
import type { DifferenceCounts } from './verdict.js';

const VERSION = 1;

/** Distinguishes a segment from one with the same id in a topic that was created again. */
export interface SegmentMark {
  readonly createdAtMs: number;
}

/** The first and the last entry that were read of a segment. A restored cluster lacks the last one, or has another in its place. */
interface Witness extends SegmentMark {
  readonly first: SourcePosition;
  readonly last: SourcePosition;
  readonly checksum: number;
}

export type Witnesses = ReadonlyMap<number, Witness>;

export const WITNESSES = map(
  integer,
  record<Witness>({ createdAtMs: integer, first: entry, last: entry, checksum: integer }),
);

/** Recognises a classic topic on one cluster: by the creation time of its first partition, or 0, and by entries that were read. */
export interface Trace {
  readonly createdAtMs: number;
  readonly witnesses: Witnesses;
}

const trace = record<Trace>({ createdAtMs: integer, witnesses: WITNESSES });

export interface FoundDifferences extends DifferenceCounts {
  /** When the latest difference was found, in milliseconds since the epoch. */
  readonly atMs: number;
  /** The place of the first difference, in words. */
  readonly example: string;
}

/** A cluster has deleted messages before their comparison. Their number is unknown. */
export interface Unverified {
  /** When the latest case was found, in milliseconds since the epoch. */
  readonly atMs: number;
  /** That case, in words. */
  readonly cause: string;
  /** True if the audit keeps no messages and has run on time. Without a retention, that happens at most changes of a ledger. */
  readonly isRoutine?: boolean | undefined;
}

export interface AuditProgress {
  /** By source segment: the entries up to `after` were compared, or were stored before the audit began. */
  readonly source: ReadonlyMap<number, SegmentMark & { readonly after: SegmentPlace }>;
  readonly destination: ReadonlyMap<number, SegmentMark & CopyMark>;
  readonly spans: readonly ComparedSpan[];
  /** Every message that the source stored between these two times was compared. */
  readonly sinceMs: number;
  readonly upToMs: number;
  /**
   * Since this time, no comparison has found a sign of a message that it could not compare, or a difference other than an open or
   * a filled gap. Absent in the progress of earlier releases.
   */
  readonly soundSinceMs?: number | undefined;
  /** Numbers of messages, since the audit was first switched on. */
  readonly compared: number;
  readonly notCompared: number;
  /** The duplicates that are only counted, because the destination allows them. */
  readonly duplicates?: number | undefined;
  readonly differences?: FoundDifferences | undefined;
  readonly unverified?: Unverified | undefined;
  /** Only if the brokers copy the entries themselves. */
  readonly traces?: { readonly source: Trace; readonly destination: Trace } | undefined;
  /** In that case, the missing entries are here, and not among the `differences`. Those of a partition ascend. */
  readonly gaps?: readonly Gap[] | undefined;
  /** Also in that case, by partition: each compared entry after this place had its copy, or is in a gap. */
  readonly confirmedAfter?: ReadonlyMap<number, SegmentPlace> | undefined;
  /** Also in that case, by partition: an entry that the source had stored, and that is not compared yet. */
  readonly waiting?: ReadonlyMap<number, SourcePosition> | undefined;
}

/** The audit has found the copies of the messages that the source has stored between these times. */
export interface AuditedPeriod {
  readonly sinceMs: number;
  readonly upToMs: number;
}

export function auditedPeriod({ sinceMs, soundSinceMs, upToMs, differences }: AuditProgress): AuditedPeriod {
  return { sinceMs: soundSinceMs ?? Math.max(sinceMs, differences?.atMs ?? 0), upToMs };
}

export function markOf(segment: Segment): SegmentMark {
  // Brokers do not report the real creation time of a legacy segment.
  return { createdAtMs: isLegacy(segment) ? 0 : segment.createdAtMs };
}

/** False if the marks belong to a deleted topic of the same name. */
export function belongTo(marks: ReadonlyMap<number, SegmentMark>, layout: Layout): boolean {
  const verdicts = Array.from(marks, ([id, mark]) =>
    continuity('segment', { segment: segmentFact(layout, id, mark.createdAtMs) }),
  );
  return verdicts.every(({ answer }) => answer === 'continues');
}

const place = or(or(entry, 'end'), undefined, 'start');

const gap = record<Gap>({
  ...{ partition: integer, first: entry, last: entry, after: optional(entry), messages: integer, atMs: integer },
  copies: optional(record({ after: place })),
  isJoined: optional(flag),
});

export const { format: formatAuditProgress, parse: parseAuditProgress } = versioned(
  'the progress of the audit',
  VERSION,
  record<AuditProgress>({
    ...{ sinceMs: integer, upToMs: integer, compared: integer, notCompared: integer },
    source: converted(
      list(tuple(integer, integer, place)),
      (marks) => Array.from(marks, ([id, { createdAtMs, after }]) => [id, createdAtMs, after] as const),
      (rows) => new Map(rows.map(([id, createdAtMs, after]) => [id, { createdAtMs, after }])),
    ),
    destination: converted(
      list(tuple(integer, integer, place, place, place)),
      (marks) =>
        Array.from(marks, ([id, one]) => [id, one.createdAtMs, one.copiesAfter, one.resume, one.seen] as const),
      (rows) =>
        new Map(
          rows.map(([id, createdAtMs, copiesAfter, resume, seen]) => [id, { createdAtMs, copiesAfter, resume, seen }]),
        ),
    ),
    spans: list(
      converted(
        tuple(entry, entry),
        ({ first, last }) => [first, last] as const,
        ([first, last]) => ({ first, last }),
      ),
    ),
    soundSinceMs: optional(integer),
    traces: optional(record({ source: trace, destination: trace })),
    confirmedAfter: optional(map(integer, place)),
    waiting: optional(map(integer, entry)),
    unverified: optional(record<Unverified>({ atMs: integer, cause: text, isRoutine: optional(flag) })),
    gaps: optional(list(gap)),
    duplicates: optional(integer),
    differences: optional(
      record<FoundDifferences>({
        ...{ missing: integer, changed: integer, extra: integer, outOfOrder: integer, unexamined: integer },
        atMs: integer,
        example: text,
      }),
    ),
  }),
);
