/** Compares the cursor of a segment with the replicator's subscription on the source, before the segment starts. */

import {
  earliest,
  hasReached,
  isSameEntry,
  LAST_ID,
  parseEntry,
  type SourcePosition,
} from '../../../modules/entry/index.js';
import type { SourceSegment } from '../../../modules/fit-checks/index.js';
import { isLegacy, type Layout } from '../../../modules/layout/index.js';
import { orUndefined } from '../../../platform/index.js';
import { continuity, noteOf, readFromOf, type SegmentEvent } from '../../core/replication/index.js';
import type { CursorRecord, CursorStore, StoredEntry } from '../../ports/index.js';
import { ask } from '../restores/ask.js';
import { type GapPorts, limitAt, lossIn } from '../restores/gaps.js';
import { entryAtCursor, entryReaching, nextEntry } from './rebuilt-source.js';

export interface SegmentStart {
  readonly event: Extract<SegmentEvent, { type: 'start' }>;
  /** The subscription is at this position after the cursor, and the source still has entries before it. They are sent now. */
  readonly resendsUpTo?: SourcePosition;
  /** The cursor moves to this position without a read, because the source has deleted all entries up to it. */
  readonly skipsTo?: SourcePosition;
  /** True if only a cursor store that has gone back, or an operator, explains that. */
  readonly wentBack?: boolean;
}

interface StartPorts extends GapPorts {
  readonly cursors: CursorStore;
  sourceLayout(): Layout | undefined;
}

/** `acknowledged` is the position of the subscription. Rejects if the source cannot be read. */
export async function segmentStart(
  ports: StartPorts,
  { segmentId, legacy }: SourceSegment,
  record: CursorRecord,
  acknowledged: SourcePosition | undefined,
  signal: AbortSignal,
): Promise<SegmentStart> {
  const { source, cursors } = ports;
  const entry = legacy ? await entryAtCursor(source, segmentId, record, acknowledged, signal) : 'same';
  const isNew = continuity('position', { segment: legacy ? 'untimed' : 'same', entry }).answer === 'new';
  const from = readFromOf(record);
  const event = { type: 'start', acknowledged, isRebuilt: isNew, onlyMarkers: false } as const;
  if (isNew || acknowledged === undefined || hasReached(from, acknowledged)) return { event };
  if (await source.markers.hasOnlyMarkers?.(segmentId, from, acknowledged, signal)) {
    // Before the first position, that holds only for the ledgers that are left. A read reports a loss in the deleted ones.
    const upTo = from === undefined ? await source.retention.deletedUpTo(segmentId) : undefined;
    const loss = upTo && (await lossIn(ports, { segmentId, record, from, signal }, { upTo, held: 'unknown' }, true));
    if (typeof loss === 'object') return { event: { ...event, acknowledged: undefined }, resendsUpTo: acknowledged };
    return { event: { ...event, onlyMarkers: true } };
  }
  const deletedUpTo = await source.retention.deletedUpTo(segmentId);
  if (hasReached(deletedUpTo, acknowledged)) return { event, skipsTo: acknowledged };

  // If whole ledgers are deleted, only the first read can tell whether they had entries after the cursor.
  const lostUpTo = deletedUpTo?.entryId === LAST_ID ? undefined : deletedUpTo;
  const { answer } = await ask('subscription', {
    segment: async () =>
      from === undefined && (await hasLeftovers(ports, segmentId, acknowledged, signal)) ? 'replaced' : 'same',
    gap: async () => 'kept',
    async cursor() {
      if (hasReached(record.stepBack?.to, acknowledged)) return 'behind';
      // The previous owner of the segment may have stored a later cursor since this one was loaded.
      if (hasReached(await storedPosition(cursors, segmentId, record), acknowledged)) return 'outdated';
      const { last } = noteOf((await source.notes?.load()) ?? [], segmentId, record.createdAtMs) ?? {};
      return last !== undefined && from !== undefined && isSameEntry(last, from) ? 'overtaken' : 'unknown';
    },
    limit: async () => (await limitAt(ports, { segmentId, record, from, signal })).fact,
  });
  if (answer === 'new') return { event };
  return { event: { ...event, acknowledged: lostUpTo }, resendsUpTo: acknowledged, wentBack: answer === 'wentBack' };
}

/** Ignores the cursor of another segment with the same id, which a restore of the source has undone. */
async function storedPosition(
  cursors: CursorStore,
  segmentId: number,
  { createdAtMs }: CursorRecord,
): Promise<SourcePosition | undefined> {
  const stored = (await cursors.load()).get(segmentId);
  return (stored?.createdAtMs ?? createdAtMs) === createdAtMs ? stored?.settled : undefined;
}

/**
 * True if the acknowledged messages of a first segment are older than its topic. A broker can keep those of a deleted topic. The
 * clock of a producer can lag, so both the first and the last of those messages must be that old.
 */
async function hasLeftovers(
  { source, sourceLayout }: StartPorts,
  segmentId: number,
  acknowledged: SourcePosition,
  signal: AbortSignal,
): Promise<boolean> {
  const segment = sourceLayout()?.segments.get(segmentId);
  if (segment === undefined || segment.createdAtEpoch > 0 || isLegacy(segment)) return false;
  const first = await metadataOf(await nextEntry(source, segmentId, undefined, acknowledged, signal));
  // A copy keeps the publish time of its original.
  if (first === undefined || first.replicatedFrom !== undefined || first.publishTimeMs >= segment.createdAtMs)
    return false;
  // The subscription can stand after the last entry, and a read there would wait.
  const end = earliest(acknowledged, await source.lastPosition(segmentId));
  const entry = end && (await entryReaching(source, segmentId, undefined, end, signal));
  const last = entry && hasReached(acknowledged, entry.position) ? await metadataOf(entry) : undefined;
  return last === undefined || last.publishTimeMs < segment.createdAtMs;
}

/** Undefined if there is no entry, or it is corrupt. */
function metadataOf(entry: StoredEntry | undefined) {
  return orUndefined(async () => entry && parseEntry(entry.bytes).metadata);
}
