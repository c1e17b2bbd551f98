/**
 * Checks the field `completeTo` of sends. While a chunked message is incomplete on a remote segment, this field
 * holds the source position before its first chunk. If the remote segment is sealed then, the whole message is resent to the
 * child segments. The children inherit the dedup state only up to `completeTo`, so that they do not drop the resent chunks as
 * duplicates.
 */

import { comparePositions, formatSourcePosition, type SourcePosition } from '../../../../src/modules/entry/index.js';
import type { Send } from '../../../../src/supervisor/ports/index.js';
import type { SegmentLog } from '../cluster/log.js';
import type { Topic } from '../cluster/topic.js';
import type { SourceEntry, Truth } from './truth.js';

export interface SentMessages {
  readonly segmentId: number;
  /** The session of the last cursor that this process has written. */
  session?: number;
  /**
   * Maps the position of each chunked message's first chunk to the remote segment that receives the message, or to `givenUp` if
   * the replicator has abandoned the message.
   */
  readonly messages: Map<string, number | 'givenUp'>;
  /** The positions that this process has sent, with their parts and remote segments. */
  readonly sends: Set<string>;
}

/** After a restore, a process begins a new session. It reads the messages again that it had given up. */
export function enterSession(sent: SentMessages, session: number): void {
  if (sent.session !== undefined && sent.session < session) {
    sent.messages.clear();
    sent.sends.clear();
  }
  sent.session = session;
}

export class Naming {
  constructor(
    private readonly truth: Truth,
    private readonly source: Topic,
    /** True if the replicator may have skipped this chunk of a chunked message, leaving the message incomplete on the remote. */
    private readonly mayBePassed: (entry: SourceEntry) => boolean,
  ) {}

  /** Checks that a send has the field `completeTo` only while a chunked message is incomplete. Returns the violation, if any. */
  sent(
    { segmentId, messages, sends }: SentMessages,
    log: SegmentLog,
    { position, completeTo }: Send,
  ): string | undefined {
    const entry = this.entryOf(position);
    const begin = entry?.chunk === undefined ? undefined : entry.messages[0]?.entries[0];
    if (begin !== undefined) {
      const name = formatSourcePosition(begin.position);
      if (messages.get(name) !== 'givenUp') messages.set(name, log.segmentId);
    }
    // The first send of a process can wait for its turn while the replicator gives its message up.
    const key = `${log.segmentId} ${formatSourcePosition(position)}`;
    const isFirst = !sends.has(key);
    sends.add(key);
    if (completeTo === undefined) return undefined;
    const isOpen = this.messagesAfter(segmentId, completeTo).some((first) => {
      const place = messages.get(formatSourcePosition(first.position));
      if (place !== log.segmentId) return place === 'givenUp' && isFirst;
      const [message] = first.messages;
      const last = message?.entries[(first.chunk?.numChunks ?? 0) - 1];
      if (last === undefined || comparePositions(last.position, position) > 0) return true;
      return message?.entries.some((chunk) => this.mayBePassed(chunk)) === true;
    });
    if (isOpen) return undefined;
    const after = completeTo === null ? 'the start' : formatSourcePosition(completeTo);
    return `${formatSourcePosition(position)} holds back the positions after ${after}, and no message is incomplete there`;
  }

  /**
   * Returns the first chunk of each chunked message that the replicator could have read next after the given source position.
   * Eviction can make this ambiguous, because the replicator may or may not have read an entry before it was evicted.
   */
  private messagesAfter(segmentId: number, after: SourcePosition | null): SourceEntry[] {
    const entries = this.truth.inSegment(this.source.cluster, segmentId);
    const from = after === null ? 0 : entries.findIndex(({ position }) => comparePositions(position, after) > 0);
    const trimmed = this.source.logs.get(segmentId)?.trimmed ?? entries.length;
    const firsts: SourceEntry[] = [];
    for (let i = from < 0 ? entries.length : from; i < entries.length; i++) {
      const entry = entries[i] as SourceEntry;
      if (entry.chunk?.chunkId === 0) firsts.push(entry);
      if (i >= trimmed) break;
    }
    return firsts;
  }

  private entryOf({ ledgerId, entryId }: SourcePosition): SourceEntry | undefined {
    return this.truth.at(this.source.cluster, { ledgerId, entryId });
  }
}
