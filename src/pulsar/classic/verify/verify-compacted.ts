/** Compares the values that a classic topic has only in its compacted view. Pulsar's replicator never reads that view. */

import type { Segment } from '../../../modules/layout/index.js';
import { CompactedKeys } from '../../../supervisor/core/comparison/index.js';
import { TopicReader } from '../../../supervisor/runtime/audit/index.js';
import type { Verification } from '../../../supervisor/runtime/operations/index.js';
import type { ReplicatedTopics } from '../ports/index.js';
import type { ClassicDirection } from './comparison.js';

export type KeyCounts = Readonly<Pick<CompactedKeys, 'compared' | 'missing' | 'unread'>>;

export async function verifyCompacted(
  direction: ClassicDirection,
  partitions: readonly Segment[],
  options: Verification,
): Promise<KeyCounts> {
  const sum = { compared: 0, missing: 0, unread: 0 };
  for (const partition of partitions) {
    const counts = await comparePartition(direction, partition, options);
    for (const name of ['compared', 'missing', 'unread'] as const) sum[name] += counts[name];
  }
  return sum;
}

async function comparePartition(
  { topic, to, source, destination }: ClassicDirection,
  partition: Segment,
  options: Verification,
): Promise<KeyCounts> {
  const { codecs, sinceMs, signal } = options;
  const keys = new CompactedKeys({ to, codecs, sinceMs });
  const log = source.audited(topic);
  // If the log has an older ledger, it also has all recent messages.
  if (sinceMs !== undefined && (await log.placeBefore?.(partition, { sinceMs, isOld: () => false }, signal)))
    return keys;
  const viewOf = (cluster: ReplicatedTopics) => new TopicReader(cluster.compactedView(topic), options);
  const deleted = await log.deletedUpTo(partition);
  await viewOf(source).read(partition, undefined, deleted, ({ bytes }) => keys.expect(bytes));
  if (keys.missing === 0) return keys;
  await viewOf(destination).read(partition, undefined, await destination.audited(topic).end(partition), ({ bytes }) => {
    keys.find(bytes);
    return keys.missing > 0;
  });
  if (keys.missing === 0) return keys;
  await new TopicReader(log, options).read(partition, deleted, await log.end(partition), ({ bytes }) =>
    keys.replace(bytes),
  );
  return keys;
}
