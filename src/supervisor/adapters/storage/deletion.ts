/** Deletes a topic in two parts: one transaction ends it, and many short ones delete its entries and records. */
import { parseLayout } from '../../../modules/layout/index.js';
import type { DeletedTimes } from '../../core/replication/index.js';
import { clearFingerprints } from './fingerprints.js';
import { aheadKey, BROKER, type BrokerRecord, type LastSequences, type TopicRecord } from './format.js';
import { seal } from './layouts.js';
import { onlyTooLarge } from './limits.js';
import type { Transaction } from './records.js';
import { clearOutdatedSequences } from './sequences.js';
import { subscriptionKeys } from './subscription.js';
import type { TopicStore } from './topic-store.js';
import { trimLogs, updateIf } from './trim.js';

/** After this, the topic does not exist. Rejects with `invalidOperation` if it did not exist before. */
export async function markDeleted(topic: TopicStore): Promise<void> {
  for (;;) {
    const { layout, text } = await topic.state();
    // Seal first, because producers lock only their segments, and would not notice that the topic is gone.
    await seal(
      topic,
      layout.active.map(({ segmentId }) => segmentId),
    );
    const outcome = await endTopic(topic, text, true).catch(onlyTooLarge);
    if (outcome === undefined) continue;
    if (!(outcome instanceof Error)) return;
    // The layout leaves no room for the producer names, so `clearDeleted` will not find their fingerprints.
    const sequences = await endTopic(topic, text, false);
    if (sequences !== undefined) return clearFingerprints(topic.records, topic.keys, sequences);
  }
}

/** Returns the producers of the shared record; undefined if the record of the topic is no longer `text`. */
function endTopic(topic: TopicStore, text: string, keepsNames: boolean): Promise<LastSequences | undefined> {
  const { keys, records, name } = topic;
  return updateIf(records, { key: keys.topic, text }, [BROKER, keys.deleted, keys.sequences], (transaction) => {
    const record = transaction.get(keys.topic);
    const sequences = transaction.get(keys.sequences);
    transaction.put(keys.deleted, record && { ...record, sequences: keepsNames ? sequences : undefined });
    transaction.put(keys.topic, undefined);
    // An earlier release can create the topic again before the rest is deleted, and would drop sends with these numbers.
    transaction.put(keys.sequences, undefined);
    changeLists(transaction, ({ topics, deleting = [], deletedTimes }) => ({
      deletedTimes: record === undefined ? deletedTimes : withTimesOf(record, deletedTimes),
      topics: topics.filter((other) => other !== name),
      deleting: [...deleting, name],
    }));
    return sequences ?? [];
  });
}

function withTimesOf({ generation, layout }: TopicRecord, earlier: DeletedTimes | undefined): DeletedTimes {
  const ofSegments = Array.from(parseLayout(layout).segments.values(), ({ createdAtMs }) => createdAtMs);
  const times = [generation, ...ofSegments, ...(earlier ?? [])];
  return [Math.min(...times), Math.max(...times)];
}

/** Deletes what is left of a deleted topic. Several processes may do that at once, and any of them may continue after a crash. */
export async function clearDeleted(topic: TopicStore): Promise<void> {
  const { keys, records, name } = topic;
  const values = await records.read([keys.deleted]);
  const [record, text] = [values.get(keys.deleted), values.text(keys.deleted)];
  if (record === undefined || text === undefined) return;
  // The basis protects a new topic of this name, also one that an earlier release has created without waiting for this function.
  const marker = { key: keys.deleted, text };
  const basis = { ...marker, absent: keys.topic };
  const segments = topic.segmentKeys(parseLayout(record.layout));
  const logs = await records.read(segments);
  const trims = segments.map((key) => ({ key, start: logs.get(key)?.start ?? 0, before: logs.get(key)?.end ?? 0 }));
  await trimLogs(records, basis, trims);
  await clearFingerprints(records, keys, record.sequences ?? []);
  await clearOutdatedSequences(records, keys);
  const all = [
    ...segments,
    ...subscriptionKeys(topic, record).flatMap((key) => [key, aheadKey(key)]),
    ...record.remotes.flatMap((remote) => [keys.cursors(remote), keys.prunedCursors(remote)]),
    ...[keys.sequences, keys.namesSearchedAtMs],
    ...[`${keys.topic}/audits`, `${keys.topic}/failovers`, `${keys.topic}/roles`],
  ];
  while (all.length > 0) {
    const some = all.splice(0, keysPerStep(topic));
    await updateIf(records, basis, some, (transaction) => deleteAll(transaction, some));
  }
  await updateIf(records, marker, [BROKER], (transaction) => {
    transaction.put(keys.deleted, undefined);
    changeLists(transaction, ({ deleting = [] }) => ({ deleting: deleting.filter((other) => other !== name) }));
  });
}

const keysPerStep = ({ records }: TopicStore): number => Math.min(50, records.limits.write.maxEntries);

function deleteAll(transaction: Transaction, keys: readonly string[]): void {
  for (const key of keys) transaction.put(key, undefined);
}

function changeLists(transaction: Transaction, change: (broker: BrokerRecord) => Partial<BrokerRecord>): void {
  const broker = transaction.get(BROKER);
  if (broker !== undefined) transaction.put(BROKER, { ...broker, ...change(broker) });
}
