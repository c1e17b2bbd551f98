/**
 * The record `excluded/<peer>` says that the retention of a topic ignores that peer. When the peer is admitted, also by a later
 * process, it starts after the deleted batches. Otherwise they would be reported as a loss.
 */
import { isAfter } from '../../../modules/entry/index.js';
import { checkList } from '../../../modules/errors.js';
import type { Layout } from '../../../modules/layout/index.js';
import { layoutOf, readFacts, readRecord } from '../records.js';
import type { TopicReads, TopicWrites } from '../store.js';
import { deletedHistoryOf, hasPrunedParent } from './bounds.js';
import { loadProgress, type ProgressOwner, passDeleted } from './stored-progress.js';

interface Exclusion {
  /** The segments that had deleted batches beyond the peer's progress before the exclusion. Their loss can be true. */
  readonly trimmedIds: readonly number[];
}

/** Ignores a record that the host has not deleted with an earlier generation of the topic. */
export async function readExclusion<Data>(
  topic: TopicReads<Data>,
  owner: ProgressOwner,
): Promise<Exclusion | undefined> {
  const record: (Partial<Exclusion> & { generation?: unknown }) | undefined = await readRecord(topic, keyOf(owner));
  if (record?.generation !== owner.facts.generation) return undefined;
  const { trimmedIds = [] } = record;
  checkList(`trimmedIds of the record ${keyOf(owner)}`, trimmedIds);
  return { trimmedIds };
}

/** Keeps a record that exists. */
export async function storeExclusion<Data>(topic: TopicWrites<Data>, owner: ProgressOwner): Promise<void> {
  const layout = await presentLayout(topic, owner);
  if (layout === undefined || (await readExclusion(topic, owner)) !== undefined) return;
  const trimmedIds: number[] = [];
  for (const [segment, upTo] of await deletedHistoryOf(topic, layout)) {
    if (isAfter(upTo, (await loadProgress(topic, owner, segment))?.cursor)) trimmedIds.push(segment.segmentId);
  }
  await topic.put(keyOf(owner), JSON.stringify({ generation: owner.facts.generation, trimmedIds }));
}

/** Does nothing in a topic without the record. */
export async function endExclusion<Data>(topic: TopicWrites<Data>, owner: ProgressOwner): Promise<void> {
  const layout = await presentLayout(topic, owner);
  const exclusion = layout && (await readExclusion(topic, owner));
  if (layout === undefined || exclusion === undefined) return;
  const { trimmedIds } = exclusion;
  // Only its descendants can report the loss of a pruned segment.
  const hasPrunedLoss = trimmedIds.some((segmentId) => !layout.segments.has(segmentId));
  for (const [segment, deletedUpTo] of await deletedHistoryOf(topic, layout)) {
    const upTo = trimmedIds.includes(segment.segmentId) ? undefined : deletedUpTo;
    const withAncestors = !hasPrunedLoss && hasPrunedParent(layout, segment);
    await passDeleted(topic, owner, segment, { upTo, withAncestors });
  }
  await topic.remove(keyOf(owner));
}

/** Returns undefined if the generation of the owner has been deleted. */
async function presentLayout<Data>(topic: TopicReads<Data>, owner: ProgressOwner): Promise<Layout | undefined> {
  const facts = await readFacts(topic);
  return facts.exists && facts.generation === owner.facts.generation ? layoutOf(facts) : undefined;
}

function keyOf({ peer }: ProgressOwner): string {
  return `excluded/${peer}`;
}
