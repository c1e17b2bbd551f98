/** Stores the last sequence number of a producer. */
import type { TopicKeys } from './format.js';
import type { Transaction, Values } from './records.js';

/**
 * So many producers of a topic share one record, where processes of earlier releases find them too. Each later producer gets a
 * record of its own, so that no record grows with the number of names.
 */
const MAX_SHARED = 32;

export class Sequences {
  /** The records that `last` and `put` need. */
  readonly keys: readonly string[];

  constructor(
    private readonly topic: TopicKeys,
    private readonly producer: string,
  ) {
    this.keys = [topic.sequences, topic.producers, topic.sequence(producer)];
  }

  /** Returns 0 if the producer has stored no numbered send. */
  last(values: Values): number {
    const { topic, producer } = this;
    return new Map(values.get(topic.sequences)).get(producer) ?? values.get(topic.sequence(producer)) ?? 0;
  }

  put(transaction: Transaction, sequence: number): void {
    const { topic, producer } = this;
    const shared = new Map(transaction.get(topic.sequences));
    if (shared.has(producer) || shared.size < MAX_SHARED) {
      transaction.put(topic.sequences, [...shared.set(producer, sequence)]);
      return;
    }
    if (transaction.text(topic.sequence(producer)) === undefined) {
      // A storage cannot list its keys, so the deletion of the topic needs this log.
      const { start, end } = transaction.get(topic.producers) ?? { start: 0, end: 0 };
      transaction.append(topic.producers, end, Buffer.from(producer));
      transaction.put(topic.producers, { start, end: end + 1 });
    }
    transaction.put(topic.sequence(producer), sequence);
  }
}
