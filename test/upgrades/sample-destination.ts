/** Two Kafka partitions that a release has begun to copy into PostgreSQL. Never change their records. */
import { setTimeout as wait } from 'node:timers/promises';
import type { openPostgresDestination } from 'isthmus/adapters/postgres';
import type { forwardTopic, TopicShard } from 'isthmus/forwarding';
import type pg from 'pg';
import type * as Positions from '../../src/forwarding/kafka/decide/positions.js';

interface Sdk extends Pick<typeof Positions, 'hashOf' | 'positionAt' | 'sourceOf'> {
  readonly forwardTopic: typeof forwardTopic;
  readonly openPostgresDestination: typeof openPostgresDestination;
}

const TOPIC_ID = '0f8fad5b-d9cb-469f-a165-70867728950e';

/** Copies the ids below `count`. The leader epoch rises after ten ids, and partition 1 was restarted at offset 0. */
export async function copyIds(sdk: Sdk, pools: readonly pg.Pool[], count: number): Promise<void> {
  const positionOf = (id: number) => sdk.positionAt(Math.floor(id / 10), BigInt(id));
  const hashOf = (id: number) => sdk.hashOf({ key: Buffer.from(`key ${id % 7}`), partition: id % 2 });
  const destination = await sdk.openPostgresDestination(pools, {
    name: 'orders',
    startsEmpty: ['orders'],
    source: { positionOf, hashOf },
    write: (client: pg.PoolClient, ids) => client.query('INSERT INTO orders SELECT unnest($1::int[])', [ids]),
  });
  const shards = [0, 1].map(
    (partition): TopicShard<number> => ({
      source: sdk.sourceOf({ topicId: TOPIC_ID, partition }, partition === 1 ? 0n : undefined),
      cursor: { startAfter: -1 },
      async read(after) {
        const records = [...Array(count).keys()].filter((id) => id % 2 === partition && positionOf(id) > after);
        return { records, bytes: records.length };
      },
    }),
  );
  const stop = new AbortController();
  const copy = sdk.forwardTopic(() => shards, destination, {
    wait,
    signal: stop.signal,
    onError: (report) => stop.abort(report),
  });
  while (!stop.signal.aborted && new Set((await storedIds(pools)).flat()).size < count) await wait(20);
  stop.signal.throwIfAborted();
  stop.abort();
  await copy;
}

/** The ids in each database. */
export async function storedIds(pools: readonly pg.Pool[]): Promise<number[][]> {
  const results = await Promise.all(pools.map((pool) => pool.query('SELECT id FROM orders')));
  return results.map(({ rows }) => rows.map(({ id }) => id));
}
