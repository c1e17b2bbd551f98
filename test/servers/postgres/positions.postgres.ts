/** The SQL of "Positions in SQL" in the tutorial. */
import { setTimeout as wait } from 'node:timers/promises';
import * as fc from 'fast-check';
import { createLayout } from 'isthmus';
import { nextPosition, type ReplicationSource, replicateTopic, type SourcePosition } from 'isthmus/send-queue';
import pg from 'pg';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { until } from '../../../examples/tutorial/steps/helpers.js';
import { memoryStore } from '../../../examples/tutorial/store.js';
import { type PostgresServer, startPostgres } from '../../../scripts/postgres/server.js';
import { numbers } from '../../replication/send-queue/loop/stage.js';
import { openTopic } from '../../testing/brokers/one-topic/layout.js';
import { type Batch, encodeBatch, formatOf, withHashes } from '../../testing/brokers/one-topic/message.js';
import { destinationOf } from '../../testing/brokers/one-topic/receive.js';
import { valuesOf } from '../../testing/brokers/one-topic/stage.js';
import { BATCH_TABLES, READ_BATCHES } from './manual-sql.js';

let server: PostgresServer;
beforeAll(async () => {
  server = await startPostgres({ fsync: 'off' });
});
afterAll(() => server?.stop());

/** Each test has its own schema. A function in that schema hides PostgreSQL's function of the same name. */
async function tablesIn(schema: string): Promise<pg.Pool> {
  const pool = new pg.Pool({ connectionString: server.url, options: `-c search_path=${schema},pg_catalog` });
  onTestFinished(() => pool.end());
  await pool.query(`CREATE SCHEMA ${schema}`);
  await pool.query(BATCH_TABLES);
  await pool.query('INSERT INTO segments (segment_id) VALUES (0)');
  return pool;
}

async function read(pool: pg.Pool, segmentId: number, after: SourcePosition | undefined, maxBatches: number) {
  const { rows } = await pool.query(READ_BATCHES, [segmentId, after?.ledgerId ?? -1, after?.entryId ?? -1, maxBatches]);
  return rows.map((row) => ({
    position: { ledgerId: BigInt(row.ledger_id), entryId: BigInt(row.entry_id) },
    data: row.data as Batch,
    isCopy: false,
  }));
}

it('append_batch gives the positions of nextPosition, also after all batches are deleted', async () => {
  const pool = await tablesIn('same_rule');
  await pool.query(`
    CREATE TABLE clock AS SELECT 0::bigint AS ms;
    CREATE FUNCTION clock_timestamp() RETURNS timestamptz LANGUAGE sql AS $$
      SELECT to_timestamp(ms / 1000) + (ms % 1000 * 1000 + 700) * interval '1 microsecond' FROM clock $$`);
  let segmentId = 0;
  const offsetsMs = fc.array(fc.oneof(fc.integer({ min: -2, max: 2 }), fc.constantFrom(3_600_000, -5_000)), {
    minLength: 5,
  });
  const property = fc.asyncProperty(offsetsMs, async (offsets) => {
    await pool.query('INSERT INTO segments (segment_id) VALUES ($1)', [++segmentId]);
    let last: SourcePosition | undefined;
    for (const nowMs of offsets.map((offsetMs) => 1_800_000_000_000 + offsetMs)) {
      await pool.query(`DELETE FROM batches; UPDATE clock SET ms = ${nowMs}; SELECT append_batch(${segmentId}, '{}')`);
      const stored = await read(pool, segmentId, last, 2);
      last = nextPosition(last, nowMs);
      expect(stored.map(({ position }) => position)).toEqual([last]);
    }
  });
  await fc.assert(property, { numRuns: 100 });
});

it('append_batch refuses a sealed segment and an unknown segment', async () => {
  const pool = await tablesIn('refusals');
  await pool.query('UPDATE segments SET is_sealed = true');
  await expect(pool.query("SELECT append_batch(0, '{}')")).rejects.toThrow('segment 0 is sealed');
  await expect(pool.query("SELECT append_batch(1, '{}')")).rejects.toThrow('there is no segment 1');
  expect((await pool.query('SELECT FROM batches')).rowCount).toBe(0);
});

it('all 2,000 messages of four concurrent producers arrive once and in order', async () => {
  const pool = await tablesIn('producers');
  const layout = createLayout({ boundaries: [], buckets: 1, nowMs: Date.now() });
  const source: ReplicationSource<Batch> = {
    cluster: 'east',
    layout: async () => layout,
    read: ({ segmentId }, after, maxBatches) => read(pool, segmentId, after, maxBatches),
    loadProgress: async () => undefined,
    saveProgress: async () => undefined,
  };
  const west = await openTopic('west', memoryStore());
  const errors: unknown[] = [];
  const running = new AbortController();
  const host = { wait, onError: (error: unknown) => errors.push(error), signal: running.signal };
  const options = { ...host, destinationCluster: 'west', format: formatOf('east') };
  const toWest = replicateTopic(source, destinationOf(west), options);

  async function keepProducing(key: string): Promise<void> {
    const client = await pool.connect();
    try {
      for (const value of numbers(500)) {
        // The pauses let transactions begin, get the lock and commit in different orders.
        await client.query('BEGIN');
        await wait(Number(value) % 5);
        await client.query('SELECT append_batch(0, $1)', [encodeBatch('east', [withHashes({ key, value })])]);
        if (Number(value) % 7 === 0) await wait(3);
        await client.query('COMMIT');
        toWest.wake(0);
      }
    } finally {
      client.release();
    }
  }

  const keys = ['anna', 'ben', 'carla', 'dan'];
  try {
    await Promise.all(keys.map(keepProducing));
    toWest.wake();
    await until(() => toWest.status().isCaughtUp);
  } finally {
    running.abort();
    await toWest.done;
  }
  for (const key of keys) expect(await valuesOf(west, key)).toEqual(numbers(500));
  expect(errors).toEqual([]);
});
