/** Turns layouts, entries, notes and limits into the facts of the decision. */

import { hasReached, isAfter, isSameEntry, type SourcePosition } from '../../../../modules/entry/index.js';
import type { Layout, Segment } from '../../../../modules/layout/index.js';
import { createdAtMsOf, layoutFact, segmentFact } from '../../../../modules/layout/index.js';
import type { CursorRecord } from '../cursor/cursor-record.js';
import { type Evidence, entryChecksum } from '../cursor/evidence.js';
import { holdersOf } from '../cursor/restores.js';
import type { StoredEntry } from '../remote-values.js';
import { type ContinuityFacts, continuity, type Verdict } from './decision.js';

type Segments = Pick<Layout, 'segments'>;
export type Fact<Name extends keyof ContinuityFacts> = NonNullable<ContinuityFacts[Name]>;

/**
 * The state of the segment that a cursor was stored for, if another one has its id now. Only a backup brings back an older one, or
 * lets a topic give an id twice.
 */
export function predecessorFact(layout: Segments, segment: Segment, record: CursorRecord | undefined): Fact<'segment'> {
  const nowMs = createdAtMsOf(segment);
  const thenMs = record?.createdAtMs;
  if (!nowMs || !thenMs || nowMs === thenMs) return 'same';
  return nowMs < thenMs ? 'undone' : segmentFact(layout, segment.segmentId, thenMs);
}

/** The verdict on a whole topic, whose layout was `before`. */
export function layoutVerdict(layout: Segments, before: Segments | undefined): Verdict {
  return continuity('segment', { segment: before === undefined ? 'same' : layoutFact(layout, before) });
}

type RemoteEvidence = Pick<CursorRecord, 'remoteCreatedAtMs' | 'lastCopies' | 'floors'>;

/** The remote segments that a cursor record names. */
export function remoteSegmentsOf(
  record: RemoteEvidence,
): readonly (readonly [segmentId: number, createdAtMs: number])[] {
  const withCopies = [...(record.lastCopies ?? []), ...holdersOf(record.floors)];
  return [
    ...Object.entries(record.remoteCreatedAtMs ?? {}).map(([id, createdAtMs]) => [Number(id), createdAtMs] as const),
    ...withCopies.map(({ segmentId, createdAtMs }) => [segmentId, createdAtMs] as const),
  ];
}

/** True if a cursor record shows that the remote topic was deleted and created again since. */
export function isRemoteReplaced(layout: Segments, record: RemoteEvidence): boolean {
  return remoteSegmentsOf(record).some(
    (one) => continuity('segment', { segment: segmentFact(layout, ...one) }).answer === 'new',
  );
}

/** Compares a remembered entry with the first one that a read from its position has found. Undefined if that is a later one. */
export function entryFact({ position, checksum }: Evidence, found: StoredEntry | undefined): Fact<'entry'> | undefined {
  if (found === undefined || !isSameEntry(found.position, position)) return undefined;
  return entryChecksum(found.bytes) === checksum ? 'same' : 'gone';
}

/**
 * The replicated range of a segment, as isthmus has noted it on the source. A restore of the source takes the note back, and a
 * restore of the destination takes the cursor back. So each shows the restore of the other, even after all entries are deleted.
 */
export interface SourceNote {
  readonly session?: number;
  readonly createdAtMs: number;
  /** The first entry that was read, and the furthest position of the cursor. */
  readonly first?: SourcePosition | undefined;
  readonly last?: SourcePosition | undefined;
  /** The position of the cursor that was stored before. The write of the one at `last` may have failed. */
  readonly stored?: SourcePosition | undefined;
  /** The entry that was read last. */
  readonly lastRead?: Evidence | undefined;
  /** True if the note belongs to a shared cursor write, after which the source is not acknowledged. */
  readonly isShared?: boolean | undefined;
  /** True if the cursor has `leftEntry`. */
  readonly isLeft?: boolean | undefined;
}

/** A segment id can have several notes, of several processes or topics. */
export type SourceNotes = readonly (SourceNote & { readonly segmentId: number })[];

export function noteOf(notes: SourceNotes, segmentId: number, createdAtMs: number | undefined): SourceNote | undefined {
  const own = notes.filter((note) => note.segmentId === segmentId && note.createdAtMs === createdAtMs);
  return own.reduce<SourceNote | undefined>((a, b) => (a && !isAfter(b.last, a.last) ? a : b), undefined);
}

export function noteFact(notes: SourceNotes, segmentId: number, record: CursorRecord): Fact<'note'> {
  return hasReached(noteOf(notes, segmentId, record.createdAtMs)?.last, record.noted) ? 'same' : 'earlier';
}

/**
 * `gone` if the note names another entry at the position that the cursor has read last. Then the source was restored and has reached
 * that position again, and a restore of the destination has brought back a cursor from before.
 */
export function notedEntry(notes: SourceNotes, segmentId: number, record: CursorRecord): Fact<'entry'> | undefined {
  const noted = noteOf(notes, segmentId, record.createdAtMs)?.lastRead;
  const own = record.lastRead;
  if (noted?.checksum === undefined || own?.checksum === undefined) return undefined;
  return isSameEntry(noted.position, own.position) && noted.checksum !== own.checksum ? 'gone' : undefined;
}
