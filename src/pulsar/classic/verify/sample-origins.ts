/** Finds out where the messages of a classic topic have been published, without reading them all. */

import { parseEntry, positionBefore } from '../../../modules/entry/index.js';
import { originOf } from '../../../supervisor/core/comparison/index.js';
import type { StoredEntry } from '../../../supervisor/ports/index.js';
import { type ReaderOptions, TopicReader } from '../../../supervisor/runtime/audit/index.js';
import type { ReplicatedTopics } from '../ports/index.js';

/** How many entries are read at each end of a partition. */
const SAMPLE_ENTRIES = 100;

export async function sampleOrigins(
  name: string,
  cluster: ReplicatedTopics,
  topic: string,
  reading: ReaderOptions & { readonly sinceMs?: number | undefined },
): Promise<readonly string[]> {
  const facts = await cluster.replication(topic);
  if (facts === undefined) return [];
  const origins = new Set<string>();
  const add = ({ bytes, position }: StoredEntry) => {
    const origin = originOf(parseEntry(bytes), name, position);
    if (origin !== undefined) origins.add(origin.cluster);
  };
  const reader = new TopicReader(cluster.audited(topic), reading);
  await reader.each(facts.layout, async (partition) => {
    const end = facts.ends.get(partition.segmentId);
    if (end === undefined) return true;
    const entryId = BigInt(Math.max(0, Number(end.entryId) + 1 - SAMPLE_ENTRIES));
    const beforeLast = positionBefore({ ...end, entryId });
    await reader.read(partition, beforeLast, end, add);
    // Old ledgers can be in a slow tier, which a comparison of recent messages must not touch.
    if (reading.sinceMs !== undefined) return true;
    let left = SAMPLE_ENTRIES;
    await reader.read(partition, undefined, beforeLast, (entry) => {
      add(entry);
      return --left > 0;
    });
    return true;
  });
  return [...origins];
}
