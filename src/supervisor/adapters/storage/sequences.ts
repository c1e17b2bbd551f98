/**
 * Stores the last sequence number of a producer.
 *
 * The first producers of a topic share one record, which every release knows. Each later producer has a record of its own, so
 * that no record grows with the number of names. A release that does not know those records leaves them when it deletes the
 * topic. So the log that names them has the generation of the topic, and they count only for that generation.
 */
import { clearFingerprints } from './fingerprints.js';
import type { LastSequences, TopicKeys } from './format.js';
import type { Records, RecordValues, Transaction } from './records.js';

/** The shared record takes further names while it is below one of these sizes. */
const SHARED = { names: 32, characters: 4_096 };
const MOST_NAMES_PER_STEP = 50;

export class Sequences {
  /** The records that the methods need. */
  readonly keys: readonly string[];

  constructor(
    private readonly topic: TopicKeys,
    private readonly producer: string,
  ) {
    this.keys = [topic.sequences, topic.producers, topic.sequence(producer)];
  }

  /** Returns 0 if the producer has stored no numbered send. `generation` is undefined if the topic does not exist. */
  last(values: RecordValues, generation: number | undefined): number {
    const { topic, producer } = this;
    const own = hasOutdatedSequences(values, topic, generation) ? undefined : values.get(topic.sequence(producer));
    return new Map(values.get(topic.sequences)).get(producer) ?? own ?? 0;
  }

  /** The topic must have no outdated sequence numbers. */
  put(transaction: Transaction, generation: number, sequence: number): void {
    const { topic, producer } = this;
    const shared = new Map(transaction.get(topic.sequences));
    const log = transaction.get(topic.producers);
    const hasOwn = transaction.text(topic.sequence(producer)) !== undefined;
    const hasRoom = shared.size < SHARED.names || (transaction.text(topic.sequences)?.length ?? 0) < SHARED.characters;
    if (log !== undefined) transaction.put(topic.producers, { ...log, generation });
    if (shared.has(producer) || (hasRoom && !hasOwn)) {
      transaction.put(topic.sequences, [...shared.set(producer, sequence)]);
      return;
    }
    if (!hasOwn) {
      // A storage cannot list its keys, so the deletion of the topic needs this log.
      const { start, end } = log ?? { start: 0, end: 0 };
      transaction.append(topic.producers, end, Buffer.from(producer));
      transaction.put(topic.producers, { start, end: end + 1, generation });
    }
    transaction.put(topic.sequence(producer), sequence);
  }
}

/** True if the records of single producers belong to a deleted topic. */
export function hasOutdatedSequences(values: RecordValues, topic: TopicKeys, generation: number | undefined): boolean {
  const log = values.get(topic.producers);
  if (log === undefined) return false;
  if (generation === undefined) return true;
  if (log.generation !== undefined) return log.generation !== generation;
  // The release that wrote no generation began such records only when the shared one was full, and every deletion empties that.
  return (values.get(topic.sequences)?.length ?? 0) < SHARED.names;
}

/** Yields all producer names of a topic with their last numbers, a few at a time. */
export async function* lastSequences(records: Records, topic: TopicKeys): AsyncGenerator<LastSequences> {
  const values = await records.read([topic.sequences, topic.producers]);
  yield values.get(topic.sequences) ?? [];
  const { start, end } = values.get(topic.producers) ?? { start: 0, end: 0 };
  for (let from = start; from < end;) {
    const { names, next = end } = await readNames(records, topic, from, records.limits.keysPerRead);
    yield names.filter(([, last]) => last > 0);
    from = next;
  }
}

/** Reads names from the log, with their last numbers. `next` is the index after them; undefined if there are none. */
async function readNames(
  records: Records,
  topic: TopicKeys,
  from: number,
  maxEntries: number,
): Promise<{ readonly names: LastSequences; readonly next: number | undefined }> {
  const entries = await records.storage.read(topic.producers, from, { maxEntries, maxBytes: 1_000_000 });
  const producers = entries.map(({ bytes }) => Buffer.from(bytes).toString());
  const stored = await records.read(producers.map((producer) => topic.sequence(producer)));
  const last = entries.at(-1);
  return {
    names: producers.map((producer) => [producer, stored.get(topic.sequence(producer)) ?? 0]),
    next: last && last.index + 1,
  };
}

/** Deletes the records of single producers, and the log that names them, if they belong to a deleted topic. */
export async function clearOutdatedSequences(records: Records, topic: TopicKeys): Promise<void> {
  const keys = [topic.topic, topic.sequences, topic.producers];
  const isOutdated = (values: RecordValues) => hasOutdatedSequences(values, topic, values.get(topic.topic)?.generation);
  // Each name needs two writes: its record, and its entry of the log.
  const maxEntries = Math.min(MOST_NAMES_PER_STEP, records.limits.write.maxEntries >> 1);
  for (;;) {
    const values = await records.read(keys);
    const log = values.get(topic.producers);
    if (log === undefined || !isOutdated(values)) return;
    const { names, next: start = log.end } = await readNames(records, topic, log.start, maxEntries);
    const some = names.map(([producer]) => topic.sequence(producer));
    await clearFingerprints(records, topic, names);
    await records.update([...keys, ...some], (transaction) => {
      if (transaction.text(topic.producers) !== values.text(topic.producers) || !isOutdated(transaction)) return;
      for (const key of some) transaction.put(key, undefined);
      transaction.trim(topic.producers, start);
      // No topic has the generation 0, so the remaining records stay outdated.
      transaction.put(topic.producers, start < log.end ? { start, end: log.end, generation: 0 } : undefined);
    });
  }
}
