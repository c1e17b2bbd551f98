/** Stores an entry and updates the segment's dedup state in one transaction, so that both are consistent after a crash. */
import type { Acceptance, Offer } from '../../core/dedup/index.js';
import { type EntryBuffers, formatSourcePosition, joinBuffers } from '../../core/entry/index.js';
import { IsthmusError } from '../../core/errors.js';
import type { AppendResult } from './append-result.js';
import { entryKey, positionOf } from './entry-keys.js';
import { type TopicState, unknownSegment } from './topic-state.js';
import type { WriteTransaction } from './write-transaction.js';

/** Throws `tooLarge` if the entry exceeds the size limit of the topic. */
export function checkSize({ maxEntryBytes }: TopicState, buffers: EntryBuffers): void {
  const length = sizeOf(buffers);
  if (length > maxEntryBytes) {
    throw new IsthmusError('tooLarge', `an entry of ${length} bytes; the limit is ${maxEntryBytes}`);
  }
}

export function sizeOf({ head, payload }: EntryBuffers): number {
  return head.length + payload.length;
}

/**
 * Stores an entry within a transaction. Throws `invalidArgument` for a segment that does not exist, and `invalidPosition` for a
 * position that cannot be stored.
 */
export function appendEntry(
  transaction: WriteTransaction,
  topic: TopicState,
  segmentId: number,
  buffers: EntryBuffers,
  producer?: string,
  offer?: Offer,
): AppendResult {
  const row = transaction.segment(topic.id, segmentId);
  if (row === undefined) throw unknownSegment(topic.name, segmentId);
  if (row.state !== 'open') return { type: 'sealed' };
  let acceptance: Acceptance | undefined;
  if (producer !== undefined && offer !== undefined) {
    checkPositions(offer);
    const answer = transaction.window(topic.id, segmentId, producer).offer(producer, offer);
    if (answer.type !== 'accept') return answer;
    acceptance = answer;
  }
  transaction.tables.entries.put(entryKey(topic.id, segmentId, row.entries), joinBuffers(buffers));
  transaction.putSegment(topic.id, segmentId, { state: 'open', entries: row.entries + 1 });
  if (acceptance !== undefined && producer !== undefined) {
    acceptance.commit();
    transaction.windowMoved(topic.id, segmentId, producer);
  }
  return { type: 'stored', at: positionOf(segmentId, row.entries) };
}

/** Rejects an invalid source position early. Failing later would abort the transaction, which other writes share. */
function checkPositions({ position, completeTo }: Offer): void {
  formatSourcePosition(position);
  if (completeTo !== undefined && completeTo !== null) formatSourcePosition(completeTo);
}
