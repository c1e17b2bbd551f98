/** Removes the windows of old lives, because each life of a sender would otherwise leave one record in each segment for ever. */

import { comparePositions, isAfter, type SourcePosition } from '../../../modules/entry/index.js';
import type { DedupSnapshot } from '../../send-queue/index.js';
import { keyIn, withoutLife } from '../../send-queue/internal.js';
import { readKeys, readRecord, windowKey, windowPrefix } from '../records.js';
import type { TopicWrites } from '../store.js';
import { lastCopyIn } from './last-copy.js';

/** A backup of the sender can still have the batches of these lives. Without their windows, its restore would store them twice. */
const KEPT_LIVES = 32;

/** Call it at the first copy of a life. `deletedUpTo` is the last batch that the sender has deleted in that source segment. */
export async function removeOldLives<Data>(
  topic: TopicWrites<Data>,
  segmentId: number,
  producer: string,
  deletedUpTo: SourcePosition,
): Promise<void> {
  const keys = await readKeys(topic, windowKey(segmentId, keyIn(withoutLife(producer), '')));
  if (keys.length <= KEPT_LIVES) return;
  const deleted: { readonly key: string; readonly last: SourcePosition }[] = [];
  for (const key of keys) {
    const window = (await readRecord(topic, key)) as DedupSnapshot | undefined;
    const last = lastCopyIn(window, key.slice(windowPrefix(segmentId).length));
    if (last !== undefined && !isAfter(last, deletedUpTo)) deleted.push({ key, last });
  }
  deleted.sort((a, b) => comparePositions(b.last, a.last));
  for (const { key } of deleted.slice(KEPT_LIVES)) await topic.remove(key);
}
