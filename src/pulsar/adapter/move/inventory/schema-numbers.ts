/** Running clients remember the numbers of schema versions, so a move gives the versions the same numbers on the destination. */
import { RETRY, retry } from '../../../../platform/index.js';
import { plainName, topicPath } from '../../admin/index.js';
import { isTaken, reasonOf } from '../../protocol/index.js';
import { newerSchemas, numberedSchemas, placesOf, required } from '../../topic/index.js';
import { registerSchemas } from './carry.js';
import type { End } from './read.js';

/** Each skipped number takes one request. */
const MAX_SKIPPED = 1_000;

const schemasOf = ({ cluster: { client }, topic }: End) => numberedSchemas({ client, topic });

/** See `ClientFacts.schemaNumbers`. */
export async function schemaNumbers(source: End, destination: End): Promise<(readonly [number, number | undefined])[]> {
  const [wanted, has] = await Promise.all([
    schemasOf(source),
    destination.isMissing ? undefined : schemasOf(destination),
  ]);
  const { first, history } = has ?? { first: wanted.first > MAX_SKIPPED ? 0 : wanted.first, history: [] };
  const all = [...history, ...newerSchemas(wanted.history, history)];
  return placesOf(wanted.history, all).map((place, i) => [wanted.first + i, place < 0 ? undefined : first + place]);
}

/**
 * If the source's schema was once deleted, its versions do not begin at 0. A registry stores each deletion as a version, so this
 * skips as many numbers on a destination without a schema, and registers the first version. Does nothing without a tenant admin.
 *
 * A deletion after a copy would make that copy unreadable. So call this only before the move has begun. A consumer of the given
 * subscription keeps out other processes that begin the same move.
 */
export async function alignSchemas(source: End, destination: End, subscription: string): Promise<void> {
  const { topic, partitions, cluster } = destination;
  if (partitions === undefined || topic !== source.topic) return;
  const { first, history } = await schemasOf(source);
  if (first === 0 || first > MAX_SKIPPED) return;
  const options = { topic: partitions === 0 ? topic : `${topic}-partition-0`, subscription, durable: true } as const;
  const subscribe = () => cluster.client.subscribe(options, { onEntry: () => undefined, onClosed: () => undefined });
  const lock = await retry(subscribe, RETRY.moment, { isFailure: (one) => one.type !== 'subscribed' && isTaken(one) });
  if (lock.type !== 'subscribed') throw new Error(`numbering the schemas of ${topic}: ${reasonOf(lock)}`);
  try {
    if ((await schemasOf(destination)).history.length > 0) return;
    for (let number = 0; number < first; number++) {
      const deleted = await cluster.admin.done('DELETE', `schemas/${topicPath(plainName(topic))}/schema`);
      if (deleted.type === 'unavailable') required(deleted, `numbering the schemas of ${topic}`);
      if (deleted.type !== 'ok') return;
    }
    await registerSchemas(destination, history.slice(0, 1), false);
  } finally {
    await lock.consumer.close();
  }
}
