/** A user has copied the store on PostgreSQL from the manual of 0.13.0, and keeps that copy and its tables through the upgrade. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { type ClusterReport, type ClusterStore, type Peer, replicateCluster, type Write } from 'isthmus/replication';
import pg from 'pg';
import { expect, it, onTestFinished } from 'vitest';
import { query, startPostgres } from '../../../scripts/postgres/server.js';
import { installRelease } from '../../../scripts/releases.js';
import { listingAt } from './manual-sql.js';

const RELEASE = 'be86a2d2';

interface Listing {
  postgresStore(pool: pg.Pool): ClusterStore<string>;
  produce(pool: pg.Pool, name: string, data: string): Promise<Write>;
}

async function loadListing(): Promise<Listing> {
  const folder = mkdtempSync(join(tmpdir(), 'isthmus-manual-store-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, 'store.ts'), listingAt(RELEASE, 'ts', 'function postgresStore'));
  return import(join(folder, 'store.ts'));
}

it('each message arrives once in both directions, before and after the upgrade of a cluster on that store', async () => {
  const server = await startPostgres({ fsync: 'off' });
  onTestFinished(server.stop);
  const listing = await loadListing();
  const released = await import(join(await installRelease(RELEASE), 'node_modules/isthmus/dist/replication/index.js'));
  const urls = { east: await server.createDatabase('east'), west: await server.createDatabase('west') };
  for (const url of Object.values(urls)) await query(url, listingAt(RELEASE, 'sql', 'CREATE TABLE topics'));

  function start(cluster: 'east' | 'west', peers: Record<string, Peer<string>>, replicate = replicateCluster) {
    const pool = new pg.Pool({ connectionString: urls[cluster] });
    const controller = new AbortController();
    const reports: ClusterReport[] = [];
    const replication = replicate(listing.postgresStore(pool), peers, {
      cluster,
      format: { sizeOf: (data: string) => data.length },
      wait,
      now: Date.now,
      onError: (report) => reports.push(report),
      signal: controller.signal,
    });
    async function stop(): Promise<void> {
      controller.abort();
      await replication.done;
      if (!pool.ending) await pool.end();
    }
    onTestFinished(stop);
    return { replication, reports, stop, produce: (data: string) => listing.produce(pool, 'orders', data) };
  }

  async function dataOn(url: string): Promise<unknown[]> {
    return (await query(url, 'SELECT data FROM batches ORDER BY ledger_id, entry_id')).map(({ data }) => data);
  }

  // The old process ends with a copy that is stored, but not confirmed.
  const west = start('west', {});
  let losesResponses = false;
  const send: Peer<string>['send'] = async (request) => {
    const response = await west.replication.receive(request);
    if (losesResponses && request.batches.length > 0) throw new Error('the response is lost');
    return response;
  };
  const old = start('east', { west: { send } }, released.replicateCluster);
  await old.replication.untilCopied(await old.produce('confirmed'));
  losesResponses = true;
  await old.produce('unconfirmed');
  await expect.poll(() => dataOn(urls.west), { timeout: 60_000 }).toContain('unconfirmed');
  await old.stop();

  const east = start('east', { west: { send: west.replication.receive } });
  await west.replication.addPeer('east', { send: east.replication.receive });
  await east.replication.untilCopied(await east.produce('upgraded'));
  await west.replication.untilCopied(await west.produce('from west'));
  for (const url of Object.values(urls)) {
    expect(await dataOn(url)).toEqual(['confirmed', 'unconfirmed', 'upgraded', 'from west']);
  }
  expect([...east.reports, ...west.reports]).toEqual([]);
});
