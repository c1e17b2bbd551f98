/** The place of a stored batch at its origin. */
import { isLegacy, type Segment } from '../../../modules/layout/index.js';
import type { StoredBatch } from '../../send-queue/index.js';
import { parseTag, shortLife, type Tag } from '../origins/index.js';

/** Returns undefined for a copy without a tag, and for a batch of a fixed partition, whose keys have no range. */
export function tagOf(batch: StoredBatch<unknown>, segment: Segment, cluster: string): Tag | undefined {
  if (batch.isCopy) return batch.tag ? parseTag(batch.tag) : undefined;
  if (isLegacy(segment)) return undefined;
  const { position, life } = batch;
  return { origin: cluster, life: shortLife(life), range: segment.range, position, after: [], follows: 'sameLife' };
}
