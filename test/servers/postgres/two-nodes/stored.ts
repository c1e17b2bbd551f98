/** Reads the messages of a cluster from its tables, without the code of the store. */
import { query } from '../../../../scripts/postgres/server.js';
import type { StoredRow } from '../three-brokers/judge.js';
import { type MessageId, messagesIn, textOf } from './messages.js';

export interface StoredMessage extends StoredRow, MessageId {}

/** The position `last` is at least the time of the run, in microseconds. */
const RUNS =
  'SELECT topic, count, frames FROM isthmus.runs JOIN isthmus.logs ON id = log_id WHERE last >= $1 ORDER BY last';

export async function storedOn(cluster: string, url: string, sinceMs = 0): Promise<StoredMessage[]> {
  const stored: StoredMessage[] = [];
  for (const { topic, count, frames } of await query(url, RUNS, [1_000 * sinceMs])) {
    const messages = messagesIn(frames);
    if (messages.length !== count) throw new Error(`a run of ${topic} counts ${count}, and has ${messages.length}`);
    for (const id of messages) stored.push({ ...id, cluster, topic, place: stored.length, data: textOf(id) });
  }
  return stored;
}

/**
 * Returns the messages that come after a later message of their producer and topic. Give it only acknowledged messages, because a write
 * that has failed for its producer can still commit after the next write.
 */
export function overtaken(stored: readonly StoredMessage[]): StoredMessage[] {
  const logs = Map.groupBy(stored, ({ cluster, topic, origin, producer }) => [cluster, topic, origin, producer].join());
  return [...logs.values()].flatMap((log) => log.filter(({ number }, i) => number < (log[i - 1]?.number ?? 0)));
}
