/** Stores an entry and updates the segment's dedup state in one transaction, so that both are consistent after a crash. */
import type { Offer } from '../../modules/dedup-keys/index.js';
import { type EntryBuffers, formatSourcePosition, joinBuffers } from '../../modules/entry/index.js';
import { IsthmusError } from '../../modules/errors.js';
import { sizeOf } from '../../platform/index.js';
import type { AppendResult } from './append-result.js';
import { entryKey, positionOf } from './entry-keys.js';
import type { Tables } from './environment.js';
import { type TopicState, unknownSegment } from './topic-state.js';
import { producerWindow } from './windows.js';

/** Throws `tooLarge` if the entry exceeds the size limit of the topic. */
export function checkSize({ maxEntryBytes }: TopicState, buffers: EntryBuffers): void {
  const length = sizeOf(buffers);
  if (length > maxEntryBytes) {
    throw new IsthmusError('tooLarge', `an entry of ${length} bytes; the limit is ${maxEntryBytes}`);
  }
}

/**
 * Stores an entry within a transaction. Throws `invalidArgument` for a segment that does not exist, and `invalidPosition` for a
 * position that cannot be stored.
 */
export function appendEntry(
  tables: Tables,
  topic: TopicState,
  segmentId: number,
  buffers: EntryBuffers,
  producer?: string,
  offer?: Offer,
): AppendResult {
  const row = tables.segments.get([topic.id, segmentId]);
  if (row === undefined) throw unknownSegment(topic.name, segmentId);
  if (row.state !== 'open') return { type: 'sealed' };
  if (producer !== undefined && offer !== undefined) {
    // A position that cannot be stored is refused even in a duplicate.
    for (const position of [offer.position, offer.completeTo]) if (position) formatSourcePosition(position);
    const window = producerWindow(tables, topic.id, segmentId, producer);
    const answer = window.offer(producer, offer);
    if (answer.type !== 'accept') return answer;
    answer.commit();
    tables.windows.put([topic.id, segmentId, producer], window.snapshot());
  }
  tables.entries.put(entryKey(topic.id, segmentId, row.entries), joinBuffers(buffers));
  tables.segments.put([topic.id, segmentId], { state: 'open', entries: row.entries + 1 });
  return { type: 'stored', at: positionOf(segmentId, row.entries) };
}
