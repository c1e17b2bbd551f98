/** A user who has copied the store on PostgreSQL from the manual of 0.13.0 gives it lives, by the steps of the changelog. */
import { execFileSync } from 'node:child_process';
import { expect, it, onTestFinished } from 'vitest';
import { query, startPostgres } from '../../../scripts/postgres/server.js';
import { loadListing, PATIENCE, startCluster } from './manual-cluster.js';
import { newDatabase } from './manual-databases.js';
import { CLUSTER_LIVES, NO_LIFE } from './manual-sql.js';

const PREPARE = `ALTER TABLE batches ADD COLUMN life uuid; ${NO_LIFE}`;

function releasedBlock(part: string): string {
  const page = execFileSync('git', ['show', 'be86a2d2:docs/library/replicate-cluster.md'], { encoding: 'utf8' });
  const blocks = [...page.matchAll(/^```\w+\n(.*?)^```$/gms)].map(([, text = '']) => text);
  return blocks.find((text) => text.includes(part)) ?? expect.unreachable(`the page has no block with ${part}`);
}

it('each message arrives once through the upgrade, and only the batches after its last step have a life', async () => {
  const server = await startPostgres({ fsync: 'off' });
  onTestFinished(server.stop);
  const released = await loadListing(releasedBlock('function postgresStore'));
  const tables = releasedBlock('CREATE TABLE topics');
  const west = startCluster('west', await newDatabase(server, tables), {}, released);
  const url = await newDatabase(server, tables);

  // The old process ends with a copy that is stored, but not confirmed.
  let losesResponses = false;
  const send: typeof west.peer.send = async (request) => {
    const response = await west.peer.send(request);
    if (losesResponses && request.batches.length > 0) throw new Error('the response is lost');
    return response;
  };
  const old = startCluster('east', url, { west: { send } }, released);
  await old.replication.untilCopied(await old.produce('orders', 'before'));
  await query(url, PREPARE);
  losesResponses = true;
  await old.produce('orders', 'old listing');
  await expect.poll(() => west.data('orders'), PATIENCE).toContain('old listing');
  await old.stop();

  const east = startCluster('east', url, { west: west.peer });
  await east.replication.untilCopied(await east.produce('orders', 'new listing'));
  await query(url, CLUSTER_LIVES);
  const write = await east.produce('orders', 'first life');
  await east.replication.untilCopied(write);

  expect(await west.data('orders')).toEqual(['before', 'old listing', 'new listing', 'first life']);
  const { batches } = await east.store.topic('orders').read(0, undefined, { maxBatches: 10, maxBytes: 1_000 });
  expect(batches.map(({ life }) => life)).toEqual([undefined, undefined, undefined, expect.any(String)]);
  expect(east.reports).toEqual([]);
});
