/** Finds cursors from before a step back of their source. They would say that entries have arrived which were never sent. */

import { entryKey, hasReached, positionBefore, type SourcePosition } from '../../../modules/entry/index.js';
import type { Segment } from '../../../modules/layout/index.js';
import { allEnded } from '../../../platform/index.js';
import {
  decided,
  type Evidence,
  entryFact,
  type Fact,
  noteFact,
  predecessorFact,
  prunedAfterRestore,
  recordOf,
} from '../../core/replication/index.js';
import type { CursorRecord, SubscriptionCluster } from '../../ports/index.js';
import { ask } from '../restores/ask.js';
import { firstEntryOn } from './first-entry.js';
import { endsOn } from './layout.js';
import { type PassedChecks, sealOf } from './sealed-memory.js';

/** Loads the cursors of the replication between two clusters, from the one that stores them. */
export function cursorsOf(
  from: SubscriptionCluster,
  to: SubscriptionCluster,
): Promise<ReadonlyMap<number, CursorRecord>> {
  return from.cursorsTo?.(to.cluster) ?? to.cursorsFrom(from.cluster);
}

/** Returns a segment of `from` that has gone back in time since its cursor was stored. */
export async function staleSegment(
  from: SubscriptionCluster,
  to: SubscriptionCluster,
  signal: AbortSignal,
  passed?: PassedChecks,
): Promise<number | undefined> {
  // The cursors are loaded first, because they could otherwise pass the ends and the notes.
  const records = await cursorsOf(from, to);
  if ([...records.values()].every(({ lastRead, drained }) => lastRead === undefined && !drained)) return undefined;
  const isNoted = [...records.values()].some(({ noted }) => noted !== undefined);
  const [layout, notes] = await Promise.all([from.layout(), isNoted ? from.notesTo?.(to.cluster) : undefined]);
  const segments = [...(layout?.segments.values() ?? [])];
  const keyOf = (segment: Segment) => drainedKey(segment, recordOf(segment, records));
  const memory = passed?.cursors(from.cluster, to.cluster);
  memory?.beginRound(segments.map(keyOf));
  const asked = new Set(segments.filter((one) => !passed?.haveAllDrained(from.cluster, keyOf(one))));
  const ends = await endsOn(from, [...asked]);
  const checks = segments.map(async (segment) => {
    const { segmentId } = segment;
    const record = recordOf(segment, records);
    if (record === undefined) {
      const fact = layout && predecessorFact(layout, segment, records.get(segmentId));
      return decided('segment', { segment: fact ?? 'same' }).answer === 'wentBack' ? [segmentId] : [];
    }
    const { answer } = await ask('lastRead', {
      segment: async () => (record.drained && segment.state === 'active' ? 'reopened' : 'same'),
      entry: async () => {
        if (record.lastRead === undefined) return 'none';
        return asked.has(segment) ? entryOn(from, segmentId, record.lastRead, ends.get(segmentId), signal) : 'same';
      },
      note: async () => (notes ? noteFact(notes, segmentId, record) : 'none'),
    });
    if (answer === 'wentBack') return [segmentId];
    memory?.note(keyOf(segment), true);
    return [];
  });
  const [pruned] = layout && notes ? prunedAfterRestore(layout, records, notes) : [];
  return (await allEnded(checks)).flat()[0] ?? pruned?.[0];
}

/** Identifies a sealed segment together with the last entry that a cursor has read. Undefined until the cursor is drained. */
function drainedKey(segment: Segment, record: CursorRecord | undefined): string | undefined {
  const seal = sealOf(segment);
  if (seal === undefined || !record?.drained) return undefined;
  const { lastRead } = record;
  return `${seal} ${lastRead && entryKey(lastRead.position)} ${lastRead?.checksum}`;
}

/** The present state of an entry that a segment has had. `end` is undefined if the segment stores nothing. */
export async function entryOn(
  from: SubscriptionCluster,
  segmentId: number,
  evidence: Evidence,
  end: SourcePosition | undefined,
  signal: AbortSignal,
): Promise<Fact<'entry'>> {
  if (end === undefined) return (await from.entry?.(segmentId, evidence)) ?? 'deleted';
  if (!hasReached(end, evidence.position)) return 'gone';
  if (evidence.checksum === undefined) return 'same';
  const entry = await firstEntryOn(from, { segmentId, after: positionBefore(evidence.position), end }, signal);
  // The read leaves out markers, so only the cluster knows whether the entry is hidden, deleted or forgotten.
  return entryFact(evidence, entry) ?? (await from.entry?.(segmentId, evidence)) ?? 'deleted';
}
