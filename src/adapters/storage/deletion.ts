/** Deletes a topic in two parts: one transaction ends it, and many short ones delete its entries and records. */
import { parseLayout } from '../../core/layout/index.js';
import { BROKER, type BrokerRecord, type Key, type LogRecord } from './format.js';
import { seal } from './layouts.js';
import type { Transaction } from './records.js';
import { aheadKey, subscriptionKeys } from './subscription.js';
import type { TopicStore } from './topic-store.js';
import { type Guard, guarded, trimLog } from './trim.js';

/** After this, the topic does not exist. Rejects with `invalidOperation` if it did not exist before. */
export async function markDeleted(topic: TopicStore): Promise<void> {
  const { keys, records, name } = topic;
  for (let isDone: boolean | undefined; !isDone; ) {
    const { layout, text } = await topic.state();
    // Seal first, because producers lock only their segments, and would not notice that the topic is gone.
    await seal(
      topic,
      layout.active.map(({ segmentId }) => segmentId),
    );
    isDone = await guarded(records, { key: keys.topic, text }, [BROKER, keys.deleted], (transaction) => {
      transaction.put(keys.deleted, transaction.get(keys.topic));
      transaction.put(keys.topic, undefined);
      changeLists(transaction, ({ topics, deleting = [] }) => ({
        topics: topics.filter((other) => other !== name),
        deleting: [...deleting, name],
      }));
      return true;
    });
  }
}

/** Deletes what is left of a deleted topic. Several processes may do that at once, and any of them may continue after a crash. */
export async function clearDeleted(topic: TopicStore): Promise<void> {
  const { keys, records, name } = topic;
  const values = await records.read([keys.deleted]);
  const [record, text] = [values.get(keys.deleted), values.text(keys.deleted)];
  if (record === undefined || text === undefined) return;
  // The guard protects a new topic of this name from a process that is late.
  const guard = { key: keys.deleted, text };
  const segments = topic.segmentKeys(parseLayout(record.layout));
  for (const key of segments) await trimLog(records, guard, key, Number.POSITIVE_INFINITY);
  await clearSequences(topic, guard);
  const all = [
    ...segments,
    ...subscriptionKeys(topic, record).flatMap((key) => [key, aheadKey(key)]),
    ...record.remotes.map((remote) => keys.cursors(remote)),
    ...[keys.sequences, keys.producers, `${keys.topic}/audits`, `${keys.topic}/failovers`],
  ];
  while (all.length > 0) {
    const some = all.splice(0, keysPerStep(topic));
    await guarded(records, guard, some, (transaction) => deleteAll(transaction, some));
  }
  await guarded(records, guard, [BROKER], (transaction) => {
    transaction.put(keys.deleted, undefined);
    changeLists(transaction, ({ deleting = [] }) => ({ deleting: deleting.filter((other) => other !== name) }));
  });
}

/** Deletes the sequence numbers that have records of their own, and the log that names them. */
async function clearSequences(topic: TopicStore, guard: Guard): Promise<void> {
  const { keys, records } = topic;
  const key: Key<LogRecord> = keys.producers;
  for (let log = await records.get(key); log !== undefined && log.start < log.end; log = await records.get(key)) {
    const names = await records.storage.read(key, log.start, { maxEntries: keysPerStep(topic), maxBytes: 1_000_000 });
    const some = names.map(({ bytes }) => keys.sequence(Buffer.from(bytes).toString()));
    await guarded(records, guard, some, (transaction) => deleteAll(transaction, some));
    if (!(await trimLog(records, guard, key, (names.at(-1)?.index ?? log.end) + 1))) return;
  }
}

const keysPerStep = ({ records }: TopicStore): number => Math.min(50, records.limits.write.maxEntries);

function deleteAll(transaction: Transaction, keys: readonly string[]): void {
  for (const key of keys) transaction.put(key, undefined);
}

function changeLists(transaction: Transaction, change: (broker: BrokerRecord) => Partial<BrokerRecord>): void {
  const broker = transaction.get(BROKER);
  if (broker !== undefined) transaction.put(BROKER, { ...broker, ...change(broker) });
}
