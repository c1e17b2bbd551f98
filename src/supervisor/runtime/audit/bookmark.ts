/** The stored state of a comparison that has found no difference so far, and the evidence that it still describes both topics. */

import { earliest, hasReached, LAST_ID, positionBefore, type SourcePosition } from '../../../modules/entry/index.js';
import { IsthmusError } from '../../../modules/errors.js';
import type { Layout, Segment } from '../../../modules/layout/index.js';
import {
  belongTo,
  type ComparisonSummary,
  type FinishedSlice,
  markOf,
  type NotCompared,
  type Trace,
  WITNESSES,
  type Witnesses,
} from '../../core/comparison/index.js';
import { entry, integer, list, map, nullable, oneOf, or, record, text } from '../../core/forms/index.js';
import { continuity, entryChecksum, entryFact, lastStepBackMs } from '../../core/replication/index.js';
import type { AuditedTopic, CursorRecord, StoredEntry, VerifyMarks } from '../../ports/index.js';
import type { ComparedPorts } from './compare.js';
import { type ReaderOptions, TopicReader } from './reader.js';

export interface Bookmark {
  readonly marks: VerifyMarks;
  readonly slices: readonly FinishedSlice[];
  readonly counts: Pick<ComparisonSummary, 'compared' | 'sentAgain' | 'notCompared'>;
  readonly readBytes: number;
  readonly source: Witnesses;
  readonly destination: Witnesses;
  /** When a cluster had last gone back in time, according to the cursors. */
  readonly stepBackMs: number;
}

const places = map(integer, nullable(or(entry, 'end')));

export const BOOKMARK = record<Bookmark>({
  marks: record({ source: places, destination: places }),
  slices: list(
    record<FinishedSlice>({
      spans: list(record({ segmentId: integer, first: entry, last: entry })),
      seen: nullable(places),
    }),
  ),
  counts: record({
    compared: integer,
    sentAgain: integer,
    notCompared: list(
      record<NotCompared>({
        reason: oneOf(
          ...(['fromDestination', 'fromOtherCluster', 'restricted', 'older', 'incomplete'] as const),
          ...(['unreadable', 'expired', 'skipped', 'deleted', 'gone'] as const),
        ),
        messages: integer,
        clusters: nullable(list(text)),
      }),
    ),
  }),
  readBytes: integer,
  source: WITNESSES,
  destination: WITNESSES,
  stepBackMs: integer,
});

/** Adds what a reader has read to the witnesses of its topic. */
export function withWitnesses(before: Witnesses | undefined, { extents }: TopicReader): Witnesses {
  const all = new Map(before);
  for (const [segmentId, { segment, first, last }] of extents) {
    const known = all.get(segmentId);
    if (hasReached(known?.last, last.position)) continue;
    const checksum = entryChecksum(last.bytes);
    all.set(segmentId, { ...markOf(segment), first: known?.first ?? first, last: last.position, checksum });
  }
  return all;
}

/** Throws if a cluster has gone back in time since a bookmark was made. */
export function checkStepBack(since: Partial<Bookmark> | undefined, cursors: ReadonlyMap<number, CursorRecord>): void {
  if (since?.stepBackMs !== undefined && lastStepBackMs(cursors) > since.stepBackMs)
    throw new IsthmusError('invalidOperation', 'a cluster was restored during the comparison. Repeat the command');
}

/** Returns why a bookmark cannot be trusted. With `needsCopies`, the destination must still have all that was compared. */
export async function whyOutdated(
  ports: ComparedPorts,
  bookmark: Bookmark,
  options: ReaderOptions & { readonly needsCopies: boolean },
): Promise<string | undefined> {
  if (lastStepBackMs(await ports.cursors.load()) !== bookmark.stepBackMs) return 'a cluster was restored';
  for (const side of ['source', 'destination'] as const) {
    const mayDelete = side === 'source' || !options.needsCopies;
    if (!(await holds(ports[side], bookmark[side], mayDelete, options)))
      return `${ports[side].cluster} no longer has entries that were compared`;
  }
  return undefined;
}

export function createdAtMsOf({ active: [first] }: Layout): number {
  return first?.createdAtMs ?? 0;
}

/** A partition that does not exist yet has no creation time, and proves nothing. */
export function isCreatedAgain(trace: Trace, layout: Layout): boolean {
  const createdAtMs = createdAtMsOf(layout);
  return trace.createdAtMs !== 0 && createdAtMs !== 0 && createdAtMs !== trace.createdAtMs;
}

export function createdAgainText(cluster: string): string {
  return `${continuity('segment', { segment: 'replaced' }).reason} on ${cluster}`;
}

/** Returns why a classic topic does not continue the one that was read; undefined if it does. */
export async function whyBroken(
  topic: AuditedTopic,
  trace: Trace,
  options: ReaderOptions,
): Promise<string | undefined> {
  if (isCreatedAgain(trace, await new TopicReader(topic, options).layout())) return createdAgainText(topic.cluster);
  return (await holds(topic, trace.witnesses, true, options)) ? undefined : `${topic.cluster} was restored`;
}

async function holds(topic: AuditedTopic, known: Witnesses, mayDelete: boolean, { clock, signal }: ReaderOptions) {
  const reader = new TopicReader(topic, { clock, signal });
  const { layout, ends } = await reader.snapshot();
  const entryAt = async (segment: Segment, at: SourcePosition) => {
    let found: StoredEntry | undefined;
    const end = ends.get(segment.segmentId);
    // A read up to a position without an entry ends only at a later entry.
    const through = typeof end === 'object' && end.entryId !== LAST_ID ? earliest(at, end) : end;
    await reader.read(segment, positionBefore(at), through, (entry) => {
      if (hasReached(at, entry.position)) found = entry;
      return false;
    });
    return found;
  };
  if (!belongTo(known, layout)) return false;
  if (!mayDelete && [...known.keys()].some((segmentId) => !layout.segments.has(segmentId))) return false;
  return reader.each(layout, async (segment) => {
    const witness = known.get(segment.segmentId);
    if (witness === undefined) return true;
    if (!mayDelete && (await entryAt(segment, witness.first)) === undefined) return false;
    const found = entryFact({ ...witness, position: witness.last }, await entryAt(segment, witness.last));
    const isDeleted = !found && mayDelete && hasReached(await reader.deletedUpTo(segment), witness.last);
    return continuity('entry', { entry: found ?? (isDeleted ? 'deleted' : 'gone') }).answer === 'continues';
  });
}
