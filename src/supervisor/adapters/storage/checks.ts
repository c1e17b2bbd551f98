/** Stores the results of a replicator's checks with its subscription, where `prune` of each process finds them. */

import { timeOfDay } from '../../../platform/index.js';
import type { CursorRecord } from '../../core/replication/index.js';
import { afterCheck } from './checked-copies.js';
import type { RecordValues } from './records.js';
import type { TopicStore } from './topic-store.js';

export async function storeCheck(
  topic: TopicStore,
  remote: string,
  cursors: ReadonlyMap<number, CursorRecord>,
  agoMs: number,
): Promise<void> {
  const { keys, records, settings } = topic;
  if (settings.maxReplicaLagMs === 0) return;
  const key = keys.subscription('remotes', remote);
  const beganAtMs = Math.floor(timeOfDay(records.clock) - agoMs);

  /** Returns undefined if the check changes nothing. */
  const changed = (values: RecordValues) => {
    const stored = values.get(key);
    if (stored === undefined || values.text(keys.topic) === undefined) return undefined;
    const { segments } = topic.stateIn(values).layout;
    const checked = Object.fromEntries(Object.entries(stored.checked ?? {}).filter(([id]) => segments.has(Number(id))));
    for (const [segmentId, cursor] of cursors) {
      // After a restore, or in a new topic, another segment can have the id.
      const segment = segments.get(segmentId);
      if (segment === undefined || segment.createdAtMs !== (cursor.createdAtMs ?? segment.createdAtMs)) continue;
      checked[segmentId] = afterCheck(checked[segmentId], { segmentId, cursor, beganAtMs }, settings.maxReplicaLagMs);
    }
    return JSON.stringify(checked) === JSON.stringify(stored.checked) ? undefined : { ...stored, checked };
  };

  // Look first, because the checks of an idle topic must cost no write.
  if (changed(await records.read([keys.topic, key])) === undefined) return;
  await records.update([keys.topic, key], (transaction) => {
    const record = changed(transaction);
    if (record !== undefined) transaction.put(key, record);
  });
}
