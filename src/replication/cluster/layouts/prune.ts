/** Removes the sealed segments that neither a peer nor a consumer needs. */

import { Frontier } from '../../../modules/dedup-keys/index.js';
import { IsthmusError, refuseArgument, show } from '../../../modules/errors.js';
import { canPrune, type Layout, pruneSegment, type Segment } from '../../../modules/layout/index.js';
import { addPruned, ownPlacesOf } from '../origins/index.js';
import { readFacts, readKeys, segmentPrefix } from '../records.js';
import type { IsConsumed } from '../replication.js';
import type { TopicWrites } from '../store.js';
import type { LayoutsOptions } from './options.js';
import type { StoreCalls } from './store-calls.js';
import { saveLayout } from './stored.js';

/** Returns the ids of the removed segments. `isConsumed` runs before the transaction, so it may use the store too. */
export async function prune(
  calls: StoreCalls,
  options: Pick<LayoutsOptions, 'isDrained' | 'cluster'>,
  name: string,
  isConsumed: IsConsumed,
): Promise<readonly number[]> {
  const { generation, layout } = await calls.read(name, readFacts);
  if (layout === undefined) return [];
  const isDrained = (segment: Segment) => options.isDrained({ name, generation }, segment);

  // The creation times, by segment id. After a restore, an id can belong to another segment.
  const consumed = new Map<number, number>();
  for (const segment of layout.segments.values()) {
    if (segment.state !== 'sealed' || !isDrained(segment)) continue;
    const answer = await isConsumed(segment);
    if (typeof answer !== 'boolean') refuseArgument('the result of isConsumed', answer, 'true or false');
    if (answer) consumed.set(segment.segmentId, segment.createdAtMs);
  }
  const isFinished = (segment: Segment) =>
    canPrune(segment, [consumed.get(segment.segmentId) === segment.createdAtMs]) && isDrained(segment);
  const { ids } = withoutFinished(layout, isFinished);
  if (ids.length === 0) return [];
  // A consumer that has not read these own batches must learn of that.
  const own = new Map<number, Frontier>();
  for (const segmentId of calls.keepsTags ? ids : []) {
    const segment = layout.segments.get(segmentId) as Segment;
    own.set(segmentId, await calls.read(name, (topic) => ownPlacesOf(topic, options.cluster, segment)));
  }

  return calls.write(name, async (topic) => {
    const facts = await readFacts(topic);
    if (facts.generation !== generation || facts.layout === undefined) return [];
    const pruned = withoutFinished(facts.layout, (segment) => ids.includes(segment.segmentId) && isFinished(segment));
    if (pruned.ids.length > 0) await saveLayout(topic, pruned.layout);
    for (const segmentId of pruned.ids) await deleteSegment(topic, segmentId);
    await addPruned(topic, Frontier.of(pruned.ids.flatMap((segmentId) => own.get(segmentId)?.places() ?? [])));
    return pruned.ids;
  });
}

/** A parent has a lower id than its children, and must go first. */
function withoutFinished(before: Layout, isFinished: (segment: Segment) => boolean) {
  let layout = before;
  const ids: number[] = [];
  for (const segmentId of [...before.segments.keys()].sort((a, b) => a - b)) {
    if (!isFinished(layout.segments.get(segmentId) as Segment)) continue;
    layout = pruneSegment(layout, segmentId);
    ids.push(segmentId);
  }
  return { layout, ids };
}

async function deleteSegment(topic: TopicWrites<unknown>, segmentId: number): Promise<void> {
  if (topic.deleteSegment === undefined) {
    const problem = `the store has no deleteSegment, so it cannot remove segment ${show(segmentId)}`;
    throw new IsthmusError('invalidOperation', problem);
  }
  await topic.deleteSegment(segmentId);
  for (const key of await readKeys(topic, segmentPrefix(segmentId))) await topic.remove(key);
}
