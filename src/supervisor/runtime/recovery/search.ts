/**
 * Searches a remote segment for copies of the source entries after the cursor. The search starts after the checkpoint. In an
 * active segment it ends at a barrier, an entry that the new producer appends to mark the current end. In a sealed segment it
 * ends at the last entry. Nothing is read if no such copy can exist.
 */

import { comparePositions, hasReached, type SourcePosition } from '../../../modules/entry/index.js';
import type { Segment } from '../../../modules/layout/index.js';
import { orUndefined } from '../../../platform/index.js';
import {
  checkpointOf,
  type Decoding,
  type DiscardRule,
  type FoundCopy,
  type LaneStop,
  readCopy,
} from '../../core/replication/index.js';
import type { CursorStore, EntrySource, RemoteProducer, RemoteTopic, StoredEntry } from '../../ports/index.js';
import type { CopiesBegin } from './copy-free-parts.js';

export interface ReadBackPorts {
  readonly source: Pick<EntrySource, 'cluster' | 'lastPosition'>;
  readonly remote: RemoteTopic;
  readonly cursors: CursorStore;
  /** Needed to distinguish the copies of source segments that use the same positions. */
  readonly decoding?: Decoding;
  readonly sourceSegmentId: number;
  /** The session number of this process, see `CursorRecord.session`. */
  readonly session: number;
  /** Returns the session of a process that has taken over the source segment; undefined if there is none. */
  laterSession(): Promise<number | undefined>;
}

export interface ReadBackRequest {
  readonly segment: Segment;
  readonly checkpoint: SourcePosition | undefined;
  /** If true, the replicator knows its copies in the segment, and needs only the end of the segment. */
  readonly knowsCopies: boolean;
  /** The cursor of the source segment. */
  readonly settled: SourcePosition | undefined;
  /** Writes the barrier, the entry that marks where read-back ends. Undefined for a sealed segment, which is read to its end. */
  readonly producer: Pick<RemoteProducer, 'barrier'> | undefined;
  /** The end of the source segment, if it was asked after the producer had opened. No earlier producer can send after that. */
  readonly sourceEnd?: { readonly position: SourcePosition | undefined } | undefined;
  /** For a search without a checkpoint: says which part of the segment has no copy, and need not be read. */
  readonly copiesBegin?: ((through: SourcePosition | 'end') => Promise<CopiesBegin>) | undefined;
  readonly signal: AbortSignal;
  /** Is called after each piece with its copies, the end of the source segment, and the number of entries read so far. */
  onPiece(copies: readonly FoundCopy[], lastPosition: SourcePosition, entries: number): void;
  /** Is called with the last entry of each piece. */
  onRead?(entry: StoredEntry): void;
  /** Is called if the remote has deleted the entry after which the search has begun, with the limits that can have deleted later ones. */
  onMissed?(rules: readonly DiscardRule[]): void;
}

export type ReadBackResult =
  | {
      /** The end of the remote segment; undefined if it is sealed and empty, or if no pin needs its end. */
      readonly end: SourcePosition | undefined;
      /** The end of the source segment. No copy in the searched range belongs to a later entry of that segment. */
      readonly lastPosition: SourcePosition | undefined;
    }
  | FailedSearch;

interface FailedSearch {
  readonly failure: LaneStop;
  /** The later session that has taken over the source segment, if that is the failure. */
  readonly session?: number;
}

/** Searches one remote segment. Rejects if a cluster is unreachable. */
export async function readBackSegment(ports: ReadBackPorts, request: ReadBackRequest): Promise<ReadBackResult> {
  const { source, remote } = ports;
  const { segment, checkpoint, knowsCopies, settled, producer, sourceEnd, signal } = request;
  // A process that was replaced must not send again, because its successor may rely on having seen every copy. A lane without a
  // checkpoint needs no check here: it sends only after a cursor write.
  const [barrier, lastPosition, later] = await Promise.all([
    producer?.barrier(),
    sourceEnd ? sourceEnd.position : source.lastPosition(ports.sourceSegmentId),
    producer === undefined || knowsCopies ? undefined : ports.laterSession(),
  ]);
  if (later !== undefined) return superseded(later);
  const withoutSearch = async () => ({ end: barrier ?? (await endWithoutSearch(ports, request)), lastPosition });
  if (knowsCopies || lastPosition === undefined || hasReached(settled, lastPosition)) return withoutSearch();
  const first = await request.copiesBegin?.(barrier ?? 'end');
  if (first === 'nowhere') return withoutSearch();
  // Ignore a checkpoint at or after the entry just appended (the barrier): it is left over from a deleted remote topic.
  const isOld = barrier !== undefined && checkpoint !== undefined && comparePositions(checkpoint, barrier) >= 0;
  const begin = first ?? (await beginning(ports, segment.segmentId, isOld ? undefined : checkpoint));
  // The entries can outlive the pin, because of retention or other subscriptions. That must still hold after the search.
  const isRetained = async () =>
    checkpoint !== undefined && (await remote.pin?.retains?.(segment.segmentId, checkpoint));
  if ('failure' in begin && (begin.failure.type !== 'pinLost' || !(await isRetained()))) return begin;
  // A settled chunk still shows that its message is complete.
  const isWanted = ({ position, chunk }: FoundCopy) =>
    hasReached(lastPosition, position) && (chunk !== undefined || !hasReached(settled, position));
  let entries = 0;
  let bytes = 0;
  const after = 'failure' in begin ? checkpoint : begin.after;
  let last = after;
  for await (const stored of remote.readBack(segment.segmentId, { after, through: barrier ?? 'end' }, signal)) {
    const copies = stored.flatMap((entry) => readCopy(entry, segment, source.cluster, ports.decoding) ?? []);
    const newest = stored.at(-1);
    if (newest !== undefined) request.onRead?.(newest);
    last = newest?.position ?? last;
    entries += stored.length;
    for (const entry of stored) bytes += entry.bytes.length;
    request.onPiece(copies.filter(isWanted), lastPosition, entries);
  }
  if ('failure' in begin && !(await isRetained())) return begin;
  // A remote deletes whole ledgers, and it still has the ledger of the barrier.
  if (checkpoint !== undefined && after !== undefined && after.ledgerId !== barrier?.ledgerId) {
    const rules = await orUndefined(() => rulesIfDeleted(remote, segment.segmentId, after, bytes));
    if (rules !== undefined) request.onMissed?.(rules);
  }
  return { end: barrier ?? (await highestKnown(ports, segment, last)), lastPosition };
}

/** Returns the limits of the remote if it has deleted the entry at a position. */
async function rulesIfDeleted(
  { pin }: RemoteTopic,
  segmentId: number,
  position: SourcePosition,
  bytesAfter: number,
): Promise<readonly DiscardRule[] | undefined> {
  if (pin?.discardRules === undefined || (await pin.retains?.(segmentId, position))) return undefined;
  return pin.discardRules(bytesAfter);
}

/** Returns the end of a sealed segment that need not be searched. The pin must reach it before the remote deletes the segment. */
export async function endWithoutSearch(
  ports: Pick<ReadBackPorts, 'remote' | 'cursors'>,
  { segment, checkpoint, signal }: Pick<ReadBackRequest, 'segment' | 'checkpoint' | 'signal'>,
): Promise<SourcePosition | undefined> {
  const { remote } = ports;
  if (remote.pin === undefined) return checkpoint;
  const end = await remote.pin.end(segment.segmentId);
  if (end !== undefined) return end;
  // The segment is empty, or the remote cannot name its last entry. Read what comes after the highest known position.
  let last = await highestKnown(ports, segment, checkpoint);
  for await (const stored of remote.readBack(segment.segmentId, { after: last, through: 'end' }, signal)) {
    last = stored.at(-1)?.position ?? last;
  }
  return last;
}

/**
 * Returns the maximum of `last`, the pin and all stored checkpoints of a sealed segment. A checkpoint before the pin would stop
 * replication with `pinLost`, and the pin can be after the last entry read, because reads omit markers. The stored checkpoints
 * cover the case that the pin's position is unavailable, which happens while another process is connected to the pin.
 */
async function highestKnown(
  { remote, cursors }: Pick<ReadBackPorts, 'remote' | 'cursors'>,
  segment: Segment,
  last: SourcePosition | undefined,
): Promise<SourcePosition | undefined> {
  if (remote.pin === undefined) return last;
  const pinned = await remote.pin.position(segment.segmentId);
  const checkpoints = Array.from((await cursors.load()).values(), (record) => checkpointOf(segment, record));
  const known = [last, pinned, ...checkpoints].filter((position) => position !== undefined);
  return known.sort(comparePositions).at(-1);
}

/**
 * Returns the position after which read-back starts, normally `checkpoint`. If the pin has passed `checkpoint`, the remote may
 * have deleted entries after it, so a newer checkpoint is loaded from the cursor store. In that case, fails if the pin has passed
 * the newer checkpoint too, or if another process has taken over the source segment.
 */
async function beginning(
  { remote, cursors, sourceSegmentId, session }: ReadBackPorts,
  segmentId: number,
  checkpoint: SourcePosition | undefined,
): Promise<{ readonly after: SourcePosition | undefined } | FailedSearch> {
  if (remote.pin === undefined || checkpoint === undefined) return { after: checkpoint };
  const pinned = await remote.pin.position(segmentId);
  if (pinned === undefined || comparePositions(pinned, checkpoint) <= 0) return { after: checkpoint };
  const stored = (await cursors.load()).get(sourceSegmentId);
  if (stored !== undefined && stored.session > session) return superseded(stored.session);
  const later = stored?.checkpoints.get(segmentId);
  if (later !== undefined && comparePositions(pinned, later) <= 0) return { after: later };
  return { failure: { type: 'pinLost', reason: `the pin of segment ${segmentId} has passed the checkpoint` } };
}

function superseded(session: number): FailedSearch {
  return { failure: { type: 'superseded', reason: `session ${session} has taken over the segment` }, session };
}
