/** Clusters on the store of "The store on PostgreSQL" in docs/library/replicate-cluster.md, as a user would paste it. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import {
  type ClusterReport,
  type ClusterStore,
  type Peer,
  replicateCluster,
  type SourcePosition,
  type TopicId,
  type Write,
} from 'isthmus/replication';
import pg from 'pg';
import { onTestFinished } from 'vitest';
import { CLUSTER_STORE } from './manual-sql.js';

export const PATIENCE = { timeout: 60_000 };

export interface Listing {
  postgresStore(pool: pg.Pool): ClusterStore<string>;
  produce(pool: pg.Pool, name: string, data: string): Promise<Write>;
  deleteBatches(pool: pg.Pool, topic: TopicId, upTo: SourcePosition): Promise<void>;
}

export async function loadListing(code: string): Promise<Listing> {
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-manual-store-'));
  writeFileSync(join(folder, 'store.ts'), code);
  const listing: Listing = await import(join(folder, 'store.ts'));
  rmSync(folder, { recursive: true });
  return listing;
}

export const manual = await loadListing(CLUSTER_STORE);

/** The connections of one process. The test ends them, unless it has done so earlier. */
export function poolAt(url: string): pg.Pool {
  const pool = new pg.Pool({ connectionString: url }).on('error', () => undefined);
  onTestFinished(async () => {
    if (!pool.ending) await pool.end();
  });
  return pool;
}

export type ManualCluster = ReturnType<typeof startCluster>;

export function startCluster(name: string, url: string, peers: Record<string, Peer<string>> = {}, listing = manual) {
  const pool = poolAt(url);
  const store = listing.postgresStore(pool);
  const controller = new AbortController();
  const reports: ClusterReport[] = [];
  const replication = replicateCluster(store, peers, {
    cluster: name,
    format: { sizeOf: (data: string) => data.length },
    wait,
    now: Date.now,
    onError: (report) => reports.push(report),
    signal: controller.signal,
    maxReplicaLagMs: 0,
  });

  async function stop(): Promise<void> {
    controller.abort();
    await replication.done;
    if (!pool.ending) await pool.end();
  }
  onTestFinished(stop);

  async function data(topic: string): Promise<string[]> {
    const text = 'SELECT data FROM batches WHERE topic = $1 ORDER BY ledger_id, entry_id';
    return (await pool.query(text, [topic])).rows.map((row) => row.data);
  }

  const produce = (topic: string, text: string) => listing.produce(pool, topic, text);
  return { url, pool, store, replication, peer: { send: replication.receive }, reports, data, produce, stop };
}
