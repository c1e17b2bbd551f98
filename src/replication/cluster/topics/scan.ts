/** Reads what follows a position of a segment, for the pairs without a loop. */
import { hasReached, isAfter, isSameEntry, type SourcePosition } from '../../../modules/entry/index.js';
import type { BatchFormat } from '../../send-queue/index.js';
import {
  COPY_BYTES,
  checkedResult,
  DIRECT_BYTES,
  type ReadBatch,
  type ReadHabit,
  ReadSize,
  type Sighting,
  sizesOf,
  somewhereBefore,
  TRIAL,
} from '../../send-queue/internal.js';
import { checkedFacts, ONE_BATCH, readSegment } from '../records.js';
import type { ReadLimit, TopicFacts, TopicReads } from '../store.js';

/** A scan holds a slot of the store, so a long row of copies takes several scans. */
const MAX_READS = 32;
/** Under a steady flow of batches, no read finds the end. After so many reads, the last position stands for it. */
const READS_WITHOUT_END = 4;

export interface ScanTools<Data, Message> {
  readonly format: BatchFormat<Data, Message>;
  readonly readHabit: ReadHabit;
  readonly clock: { readonly nowMs: number };
}

/** One segment within one slot of the store. */
export interface ScannedSegment<Data> {
  readonly reads: Pick<TopicReads<Data>, 'read' | 'lastPosition'>;
  readonly segmentId: number;
}

export interface Scan<Data> extends Sighting<Data> {
  /** The facts at the moment of the last read, if the store has given them. */
  readonly facts?: TopicFacts | undefined;
}

/** Returns undefined if a copy follows the position. It costs one read, and does not notice a restore. */
export async function glance<Data, Message>(
  { reads, segmentId }: ScannedSegment<Data>,
  after: SourcePosition | undefined,
  { format }: ScanTools<Data, Message>,
): Promise<Sighting<Data> | undefined> {
  const result = await readSegment(reads, segmentId, after, { ...ONE_BATCH, ignoresCopyData: true });
  const { batches: own, retention } = checkedResult(result, after, { format, hasLives: true });
  if (own.some(({ isCopy }) => isCopy)) return undefined;
  return { own, copies: undefined, deletedUpTo: retention?.deletedUpTo, hasEnded: own.length === 0, anchor: 'unread' };
}

/**
 * Reads until the end, or until it has more than `ownBytes` of own batches. The first read includes the batch at `anchor`, so the same
 * statement shows that no restore has removed that batch.
 */
export async function scan<Data, Message>(
  { reads, segmentId }: ScannedSegment<Data>,
  anchor: SourcePosition | undefined,
  ownBytes: number,
  { format, readHabit, clock }: ScanTools<Data, Message>,
): Promise<Scan<Data>> {
  async function read(after: SourcePosition | undefined, limit: ReadLimit) {
    const result = await readSegment(reads, segmentId, after, limit);
    const { batches, retention } = checkedResult(result, after, { format, hasLives: true });
    return { batches, retention, factsAtEnd: result.factsAtEnd ? checkedFacts(result.factsAtEnd) : undefined };
  }

  const size = new ReadSize(readHabit, anchor === undefined ? 1 : 2);
  const own: ReadBatch<Data>[] = [];
  let copies: Sighting<Data>['copies'];
  let deletedUpTo: SourcePosition | undefined;
  let isPresent = anchor === undefined;
  let hasEnded = false;
  let facts: TopicFacts | undefined;
  let end: SourcePosition | undefined;
  let after = anchor && somewhereBefore(anchor);
  let guessBytes = COPY_BYTES;
  let roomBytes = ownBytes;
  for (let count = 0; count < MAX_READS && !hasEnded && roomBytes >= 0; count++) {
    if (count === READS_WITHOUT_END) end = (await reads.lastPosition?.(segmentId)) ?? undefined;
    const { limit } = size.limitFor(DIRECT_BYTES, guessBytes);
    const { batches, retention, factsAtEnd } = await read(after, { ...limit, ignoresCopyData: true });
    const [first] = batches;
    if (first !== undefined && readHabit.startsTrial(batches, clock.nowMs)) {
      readHabit.takeTrial(first.position, (await read(after, TRIAL)).batches);
    }
    const sizes = sizesOf(batches);
    size.takeResult(limit, sizes);
    guessBytes = sizes.largest + COPY_BYTES;
    deletedUpTo = retention?.deletedUpTo;
    facts = factsAtEnd;
    const isPastEnd = end !== undefined && hasReached(batches.at(-1)?.position, end);
    hasEnded = first === undefined || facts !== undefined || isPastEnd;
    for (const batch of batches) {
      after = batch.position;
      if (anchor !== undefined && !isAfter(after, anchor)) isPresent ||= isSameEntry(after, anchor);
      else if (batch.isCopy) copies = { upTo: after, bytes: (copies?.bytes ?? 0) + batch.bytes + COPY_BYTES };
      else {
        own.push(batch);
        copies = undefined;
        roomBytes -= batch.bytes + COPY_BYTES;
      }
    }
  }
  if (isPresent) return { own, copies, deletedUpTo, hasEnded, anchor: 'present', facts };
  const [oldest] = (await read(undefined, { ...ONE_BATCH, ignoresCopyData: true })).batches;
  const isDeleted = oldest === undefined || isAfter(oldest.position, anchor);
  return { own, copies, deletedUpTo, hasEnded, anchor: isDeleted ? 'deleted' : 'missing' };
}
