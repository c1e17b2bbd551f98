/**
 * The first release kept the dedup state of a source segment under a name without the segment's creation time. Without that
 * state, the entries after the last stored cursor would be stored again after an unclean stop.
 */

import { readCopy } from '../../core/replication/index.js';
import { DedupWindow, producerKey, type SegmentIdentity } from '../../modules/dedup-keys/index.js';
import type { SourcePosition } from '../../modules/entry/index.js';
import type { TopicState } from './topic-state.js';

/** True if the topic has dedup state of a source segment only under its old name. */
export function hasOldProducer(topic: TopicState, sourceCluster: string, source: SegmentIdentity): boolean {
  const has = (one: SegmentIdentity | number) => rowsOf(topic, producerKey(sourceCluster, one)).length > 0;
  return source.createdAtMs > 0 && has(source.segmentId) && !has(source);
}

/**
 * Copies the dedup state of a source segment from its old name to its present name, in all segments of the topic. Call it in a
 * transaction. The old name may also belong to a deleted source topic, whose state would reject new messages as duplicates. So
 * the state is copied only if the last stored messages were published after the source segment was created.
 */
export function adoptOldProducer(topic: TopicState, sourceCluster: string, source: SegmentIdentity): void {
  const [name, oldName] = [producerKey(sourceCluster, source), producerKey(sourceCluster, source.segmentId)];
  if (!hasOldProducer(topic, sourceCluster, source)) return;
  const rows = rowsOf(topic, oldName);
  const times = rows.flatMap(({ segmentId, row }) => {
    const last = DedupWindow.restore(row).watermark(oldName);
    return last === undefined ? [] : [...publishTimes(topic, segmentId, sourceCluster, last)];
  });
  if (times.length === 0 || times.some((publishTimeMs) => publishTimeMs < source.createdAtMs)) return;
  for (const { segmentId, row } of rows) {
    const parts = Object.entries(row).map(([part, byName]) => [part, { [name]: byName[oldName] }]);
    topic.environment.tables.windows.put([topic.id, segmentId, name], Object.fromEntries(parts));
  }
}

function rowsOf(topic: TopicState, producer: string) {
  return [...topic.layout().segments.keys()].flatMap((segmentId) => {
    const row = topic.environment.tables.windows.get([topic.id, segmentId, producer]);
    return row === undefined ? [] : [{ segmentId, row }];
  });
}

/** Yields the publish time of each copy in a segment that has the given position on the source. */
function* publishTimes(
  topic: TopicState,
  segmentId: number,
  sourceCluster: string,
  { ledgerId, entryId }: SourcePosition,
): Iterable<number> {
  const segment = topic.layout().segments.get(segmentId);
  if (segment === undefined) return;
  for (const entry of topic.entries(segmentId, 0)) {
    const copy = readCopy(entry, segment, sourceCluster);
    if (copy?.position.ledgerId === ledgerId && copy.position.entryId === entryId) yield copy.publishTimeMs;
  }
}
