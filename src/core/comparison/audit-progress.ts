/** The progress that the continuous audit of one direction stores between two comparisons, and its form as JSON. */
import { entryKey, parseSourcePosition, type SegmentPlace } from '../entry/index.js';
import { checkInteger, checkVersion, IsthmusError, isRecord, show } from '../errors.js';
import { isLegacy, type Layout, type Segment } from '../layout/index.js';
import type { ComparedSpan, CopyMark } from './copy-marks.js';
import type { DifferenceCounts } from './verdict.js';

const VERSION = 1;

/** Distinguishes a segment from one with the same id in a topic that was created again. */
export interface SegmentMark {
  readonly createdAtMs: number;
}

export interface FoundDifferences extends DifferenceCounts {
  /** When the latest difference was found, in milliseconds since the epoch. */
  readonly atMs: number;
  /** The place of the first difference, in words. */
  readonly example: string;
}

export interface AuditProgress {
  /** By source segment: the entries up to `after` were compared, or were stored before the audit began. */
  readonly source: ReadonlyMap<number, SegmentMark & { readonly after: SegmentPlace }>;
  readonly destination: ReadonlyMap<number, SegmentMark & CopyMark>;
  readonly spans: readonly ComparedSpan[];
  /** Every message that the source stored between these two times was compared. */
  readonly sinceMs: number;
  readonly upToMs: number;
  /** Numbers of messages, since the audit was first switched on. */
  readonly compared: number;
  readonly notCompared: number;
  readonly differences?: FoundDifferences | undefined;
}

export function markOf(segment: Segment): SegmentMark {
  // Brokers do not report the real creation time of a legacy segment.
  return { createdAtMs: isLegacy(segment) ? 0 : segment.createdAtMs };
}

/** False if the marks belong to a deleted topic of the same name. */
export function belongTo(marks: ReadonlyMap<number, SegmentMark>, layout: Layout): boolean {
  return [...marks].every(([segmentId, { createdAtMs }]) => {
    const segment = layout.segments.get(segmentId);
    return segment === undefined ? segmentId < layout.nextSegmentId : markOf(segment).createdAtMs === createdAtMs;
  });
}

export function formatAuditProgress({ source, destination, spans, differences, ...numbers }: AuditProgress): object {
  const text = (place: SegmentPlace) => (typeof place === 'object' ? entryKey(place) : (place ?? 'start'));
  return {
    version: VERSION,
    ...numbers,
    source: Array.from(source, ([id, { createdAtMs, after }]) => [id, createdAtMs, text(after)]),
    destination: Array.from(destination, ([id, mark]) => [
      id,
      mark.createdAtMs,
      ...[mark.copiesAfter, mark.resume, mark.seen].map(text),
    ]),
    spans: spans.map(({ first, last }) => [entryKey(first), entryKey(last)]),
    ...(differences && { differences }),
  };
}

/** Throws `invalidState` or `invalidPosition` if the value is malformed, or has a later version. */
export function parseAuditProgress(value: unknown): AuditProgress {
  const { version, source, destination, spans, differences, ...numbers } = object(value);
  checkVersion(WHAT, version, VERSION);
  return {
    ...integers(numbers, ['sinceMs', 'upToMs', 'compared', 'notCompared']),
    source: new Map(
      rows(source).map((row) => [integer(row[0]), { createdAtMs: integer(row[1]), after: place(row[2]) }]),
    ),
    destination: new Map(
      rows(destination).map(([id, createdAtMs, copiesAfter, resume, seen]) => [
        integer(id),
        {
          createdAtMs: integer(createdAtMs),
          copiesAfter: place(copiesAfter),
          resume: place(resume),
          seen: place(seen),
        },
      ]),
    ),
    spans: rows(spans).map(([first, last]) => ({
      first: parseSourcePosition(String(first)),
      last: parseSourcePosition(String(last)),
    })),
    ...(differences === undefined ? {} : { differences: parseDifferences(object(differences)) }),
  };
}

const WHAT = 'the progress of the audit';

function parseDifferences(found: Readonly<Record<string, unknown>>): FoundDifferences {
  const numbers = integers(found, ['missing', 'changed', 'extra', 'outOfOrder', 'unexamined', 'atMs']);
  return { ...numbers, example: String(found.example) };
}

function place(text: unknown): SegmentPlace {
  if (text === 'start') return undefined;
  return text === 'end' ? text : parseSourcePosition(String(text));
}

function integers<Name extends string>(members: Readonly<Record<string, unknown>>, names: readonly Name[]) {
  return Object.fromEntries(names.map((name) => [name, integer(members[name], name)])) as Record<Name, number>;
}

function integer(value: unknown, name = 'a number'): number {
  return checkInteger(`${WHAT}: ${name}`, value, 0, undefined, 'invalidState');
}

function object(value: unknown): Readonly<Record<string, unknown>> {
  if (isRecord(value)) return value;
  throw new IsthmusError('invalidState', `${WHAT} has ${show(value)}: must be an object`);
}

function rows(value: unknown): readonly (readonly unknown[])[] {
  if (Array.isArray(value) && value.every(Array.isArray)) return value;
  throw new IsthmusError('invalidState', `${WHAT} has ${show(value)}: must be a list of lists`);
}
