/**
 * The record `excluded/<peer>` says that the retention of a topic has ignored that peer. When the peer is admitted, also by a later
 * process, it starts after the deleted batches. Otherwise they would be reported as a loss.
 */
import { earliest, type SourcePosition } from '../../../modules/entry/index.js';
import { layoutOf, readFacts, readRecord } from '../records.js';
import type { TopicReads, TopicWrites } from '../store.js';
import { deletedHistoryOf, hasPrunedParent } from './bounds.js';
import { type ProgressOwner, passDeleted } from './stored-progress.js';

/** Ignores a record that the host has not deleted with an earlier generation of the topic. */
export async function hasExclusion<Data>(topic: TopicReads<Data>, owner: ProgressOwner): Promise<boolean> {
  const record: { generation?: unknown } | undefined = await readRecord(topic, keyOf(owner));
  return record?.generation === owner.facts.generation;
}

export async function storeExclusion<Data>(topic: TopicWrites<Data>, owner: ProgressOwner): Promise<void> {
  const { exists, generation } = await readFacts(topic);
  if (exists && generation === owner.facts.generation) await topic.put(keyOf(owner), JSON.stringify({ generation }));
}

/** The batches after `admittedAt` were written for the peer, so their deletion stays a loss. */
export async function endExclusion<Data>(
  topic: TopicWrites<Data>,
  owner: ProgressOwner,
  admittedAt: SourcePosition,
): Promise<void> {
  const facts = await readFacts(topic);
  if (!facts.exists || facts.generation !== owner.facts.generation) return;
  const layout = layoutOf(facts);
  for (const [segment, upTo] of await deletedHistoryOf(topic, layout)) {
    const deleted = { upTo: earliest(upTo, admittedAt), hasPrunedParent: hasPrunedParent(layout, segment) };
    await passDeleted(topic, owner, segment, deleted);
  }
  await topic.remove(keyOf(owner));
}

function keyOf({ peer }: ProgressOwner): string {
  return `excluded/${peer}`;
}
