/** A process can copy entries, and die before it has stored its cursor. If the source then deletes them, they only seem lost. */

import { hasReached, isAfter, isSameEntry, type SourcePosition } from '../../../modules/entry/index.js';
import type { SourceSegment } from '../../../modules/fit-checks/index.js';
import { orUndefined, sleepOrAbort } from '../../../platform/index.js';
import { checkpointOf, readCopy, readFromOf, type SegmentEvent } from '../../core/replication/index.js';
import type { CursorRecord } from '../../ports/index.js';
import { Copies, type CopyPorts } from '../restores/lost-copies.js';

/** The search must not hold up replication. */
const SEARCH_MS = 10_000;
const LAYOUT_POLL_MS = 100;

type Start = Extract<SegmentEvent, { type: 'start' }>;

/** The last entry that a start would report as lost. */
export function lastLostIn({ acknowledged, isRebuilt, onlyMarkers }: Start, record: CursorRecord) {
  const isPassed = !isRebuilt && !onlyMarkers && record.session > 1 && isAfter(acknowledged, readFromOf(record));
  return isPassed ? acknowledged : undefined;
}

/** True if the remote has a copy of the entry `last`. False if it does not answer in time. */
export async function wasCopied(
  ports: CopyPorts,
  segment: SourceSegment,
  record: CursorRecord,
  last: SourcePosition,
  signal: AbortSignal,
): Promise<boolean> {
  const ending = new AbortController();
  const end = () => ending.abort();
  signal.addEventListener('abort', end);
  try {
    const found = orUndefined(() => search(ports, segment, record, last, ending.signal));
    return (await Promise.race([found, sleepOrAbort(ports.clock, SEARCH_MS, ending.signal)])) === true;
  } finally {
    signal.removeEventListener('abort', end);
    end();
  }
}

async function search(
  ports: CopyPorts,
  segment: SourceSegment,
  record: CursorRecord,
  last: SourcePosition,
  signal: AbortSignal,
): Promise<boolean> {
  const { source, remote, clock } = ports;
  while (ports.remoteLayout() === undefined) await clock.sleep(LAYOUT_POLL_MS, signal);
  const copies = new Copies(ports, segment, record, signal);
  for (const there of copies.touched) {
    const { segmentId } = there;
    if (remote.supports.dedup === 'window') {
      if (hasReached((await copies.windowIn(segmentId))?.watermark, last)) return true;
      continue;
    }
    if (record.readBack !== undefined && !record.checkpoints.has(segmentId)) continue;
    const through = there.state === 'sealed' ? 'end' : await remote.pin?.end(segmentId);
    const after = checkpointOf(there, record);
    if (through === undefined || (through !== 'end' && hasReached(after, through))) continue;
    for await (const stored of remote.readBack(segmentId, { after, through }, signal)) {
      const found = stored.flatMap((entry) => readCopy(entry, there, source.cluster) ?? []);
      if (found.some(({ position }) => isSameEntry(position, last))) return true;
    }
  }
  return false;
}
