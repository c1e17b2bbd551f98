/**
 * Replicates chunked messages: large messages stored as several entries. All chunks of a message go to one
 * remote segment, and the cursor waits until all are stored. If that segment is sealed midway, the whole message is resent. If
 * chunks are missing on the source, the replicator stops waiting for them after a timeout.
 */
import { type ChunkInfo, comparePositions, copiedUuid, type SourcePosition } from '../../../../modules/entry/index.js';
import type { ChunkedMessage, EntryRecord } from '../segment/entry-record.js';
import type { SegmentReplicatorStart } from '../segment/segment-events.js';
import type { SegmentState } from '../segment/segment-state.js';

/** How long a message waits for chunks that may be among lost entries, in milliseconds. It holds back the cursor and the pin. */
const AFTER_LOSS_MS = 60_000;

/** A send lists at most this number of incomplete messages, because the remote stores the list with each write. */
const MAX_LISTED = 1_000;

export class Chunking {
  /** Chunked messages that the remote has not fully stored yet, keyed by uuid, oldest first. */
  private readonly messages = new Map<string, ChunkedMessage>();
  /** The messages that an earlier release has begun to copy with their own uuid. Their other chunks must keep it too. */
  private readonly keptUuids = new Set<string>();
  /** The time in which the replicator could not take new chunks, and the start of such a time if it still lasts. */
  private blockedMs = 0;
  private blockedSinceMs: number | undefined;
  /** The entries before this index of the window were read before a loss. They may not be planned yet. */
  private lossIndex = 0;

  constructor(
    private readonly state: Pick<
      SegmentState,
      'window' | 'options' | 'nowMs' | 'before' | 'settle' | 'needPlan' | 'notice'
    > & { readonly start: Pick<SegmentReplicatorStart, 'counters' | 'sourceCluster' | 'source'> },
  ) {}

  get isEmpty(): boolean {
    return this.messages.size === 0;
  }

  /** Associates a chunk with its message. If the message's first chunk was never read, the chunk is sent as an ordinary entry. */
  track(record: EntryRecord, chunk: ChunkInfo | undefined): void {
    if (chunk === undefined || record.message !== undefined || record.isAlone) return;
    const { uuid, chunkId, numChunks } = chunk;
    let message = this.messages.get(uuid);
    if (chunkId === 0) {
      // The producer has started to send the same message again, so the first attempt will never be complete.
      if (message !== undefined) this.giveUp(message);
      const { chunkExpiryMs } = this.state.options;
      message = {
        uuid,
        numChunks,
        openedAtMs: this.waitedMs,
        expiryMs: record.index < this.lossIndex ? Math.min(chunkExpiryMs, AFTER_LOSS_MS) : chunkExpiryMs,
        first: record.position,
        before: this.state.before(record),
        records: [],
        segmentId: undefined,
        stored: new Set(),
      };
      this.messages.set(uuid, message);
    }
    if (message === undefined || message.records.length !== chunkId || numChunks !== message.numChunks) {
      record.isAlone = true;
      return;
    }
    message.records.push(record);
    record.message = message;
  }

  /** Notes the uuid that the copy of a chunk has on the remote. */
  found({ uuid }: ChunkInfo, uuidOfCopy: string | undefined): void {
    if (uuidOfCopy === uuid) this.keptUuids.add(uuid);
  }

  /** Returns the uuid for the copy of a chunk; undefined if it keeps its own. */
  uuidOfCopy(chunk: ChunkInfo | undefined): string | undefined {
    const { start } = this.state;
    if (chunk === undefined || this.keptUuids.has(chunk.uuid)) return undefined;
    return copiedUuid(chunk.uuid, start.sourceCluster, start.source.segmentId);
  }

  sending(record: EntryRecord, segmentId: number): void {
    const { message } = record;
    if (message !== undefined) message.segmentId = segmentId;
  }

  /**
   * Finds the oldest chunked message that is only partly sent as of `position`, and returns the position before its first chunk.
   * If the remote segment is sealed, deduplication restarts from that position, so that resent chunks are not dropped. Returns
   * null if no entry precedes the message, and undefined if there is no such message.
   */
  completeTo(segmentId: number, position: SourcePosition): SourcePosition | null | undefined {
    for (const message of this.messages.values()) {
      if (isIncomplete(message, segmentId, position)) return message.before ?? null;
    }
    return undefined;
  }

  /** The first chunks of all messages that are only partly sent as of `position`; undefined if they are too many. */
  incomplete(segmentId: number, position: SourcePosition): SourcePosition[] | undefined {
    const firsts: SourcePosition[] = [];
    for (const message of this.messages.values()) {
      if (isIncomplete(message, segmentId, position)) firsts.push(message.first);
      if (firsts.length > MAX_LISTED) return undefined;
    }
    return firsts;
  }

  /** Notes that a chunk is stored on the remote. After the last chunk, the whole message counts as replicated. */
  stored(record: EntryRecord, message: ChunkedMessage): void {
    message.stored.add(record);
    // Free the memory of the stored chunk. It is read from the source again if the remote segment is sealed before it has all
    // chunks.
    record.bytes = undefined;
    record.entry = undefined;
    this.state.window.count(record, -1);
    if (message.stored.size < message.numChunks) return;
    this.messages.delete(message.uuid);
    for (const chunk of message.records) this.state.settle(chunk);
  }

  /** Call this when a remote segment is sealed. Chunked messages that it stored only partly are resent from their first chunk. */
  closed(segmentId: number): void {
    for (const message of this.messages.values()) {
      if (message.segmentId !== segmentId) continue;
      message.segmentId = undefined;
      for (const record of message.records) {
        if (message.stored.delete(record)) this.state.window.count(record, 1);
        record.repeated ??= 'rewind';
        this.state.needPlan(record);
      }
    }
  }

  /** Call this when a chunk was skipped. Its message cannot become complete any more. */
  passed({ message }: EntryRecord): void {
    if (message !== undefined) this.giveUp(message);
  }

  /** Call this when the source has lost entries after all that were read. */
  lostNext(): void {
    this.lossIndex = this.state.window.end;
    for (const message of this.messages.values()) message.expiryMs = Math.min(message.expiryMs, AFTER_LOSS_MS);
  }

  /** Call this at the end of the source segment. Stops waiting for the missing chunks of incomplete messages. */
  ended(): void {
    for (const message of [...this.messages.values()]) {
      if (message.records.length < message.numChunks) this.giveUp(message);
    }
  }

  /**
   * Stops waiting for a message's missing chunks if the wait has timed out or the read-ahead buffer is full. Returns the time of
   * the next timeout. Only the time counts in which the replicator waits for new entries: during an outage or a pause, the source
   * may have the chunks, and a seal would cut a message that was given up.
   */
  due({
    isPlanned,
    awaitsEntries,
  }: {
    readonly isPlanned: boolean;
    readonly awaitsEntries: boolean;
  }): number | undefined {
    const { maxSpanEntries } = this.state.options;
    const { nowMs, window } = this.state;
    const { waitedMs } = this;
    this.blockedMs = nowMs - waitedMs;
    this.blockedSinceMs = isPlanned && awaitsEntries ? undefined : nowMs;
    for (const message of isPlanned ? this.messages.values() : []) {
      const { records, numChunks, openedAtMs, expiryMs, stored } = message;
      if (records.length === numChunks || records.some(({ sends }) => sends.length > 0)) continue;
      const expiresAtMs = openedAtMs + expiryMs + this.blockedMs;
      const isFar = window.end - (records[0]?.index ?? window.end) >= maxSpanEntries && stored.size > 0;
      if (!isFar && !awaitsEntries) return undefined;
      if (!isFar && expiresAtMs > nowMs) return expiresAtMs;
      this.giveUp(message);
    }
    return undefined;
  }

  /** Call this when a read has failed. The source may have had the missing chunks while that read was waiting. */
  waitAgain(): void {
    for (const message of this.messages.values()) message.openedAtMs = this.waitedMs;
  }

  /** A clock that stands still while the replicator is blocked. */
  private get waitedMs(): number {
    return (this.blockedSinceMs ?? this.state.nowMs) - this.blockedMs;
  }

  private giveUp(message: ChunkedMessage): void {
    this.messages.delete(message.uuid);
    this.state.start.counters.chunksGivenUp++;
    this.state.notice({ type: 'chunksGivenUp', uuid: message.uuid, position: message.first });
    for (const record of message.records) {
      record.isAlone = true;
      if (message.stored.has(record)) this.state.settle(record);
      record.message = undefined;
    }
  }
}

function isIncomplete(message: ChunkedMessage, segmentId: number, position: SourcePosition): boolean {
  if (message.segmentId !== segmentId || comparePositions(message.first, position) > 0) return false;
  const last = message.records[message.numChunks - 1];
  return last === undefined || comparePositions(last.position, position) > 0;
}
