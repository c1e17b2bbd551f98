/** Copies of a store on PostgreSQL: a clone that runs by mistake, and the steps of docs/library/clusters.md. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type PostgresServer, query, startPostgres } from '../../../scripts/postgres/server.js';
import { type ManualCluster, PATIENCE, startCluster } from './manual-cluster.js';
import { copyByTemplate, newDatabase } from './manual-databases.js';

let server: PostgresServer;
beforeAll(async () => {
  server = await startPostgres({ fsync: 'off' });
});
afterAll(() => server?.stop());

const named = (prefix: string, count: number) => Array.from({ length: count }, (_, i) => `${prefix} ${i}`);
const EAST = named('east', 20);
const WEST = named('west', 20);

async function write(cluster: ManualCluster, texts: readonly string[]): Promise<void> {
  for (const text of texts) await cluster.produce('orders', text);
  cluster.replication.wake('orders');
}

async function expectEachOnce(clusters: readonly ManualCluster[], texts: readonly string[]): Promise<void> {
  for (const { replication } of clusters) await replication.untilAllCopied();
  for (const { data } of clusters) expect((await data('orders')).sort()).toEqual(texts.toSorted());
}

/** East and west have exchanged their messages, and east has stopped. */
async function stoppedEast() {
  const west = startCluster('west', await newDatabase(server));
  const east = startCluster('east', await newDatabase(server), { west: west.peer });
  await west.replication.addPeer('east', east.peer);
  await write(east, EAST);
  await write(west, WEST);
  await expectEachOnce([east, west], [...EAST, ...WEST]);
  const last = await east.store.topic('orders').lastPosition?.(0);
  await expect.poll(() => east.replication.deletableUpTo({ name: 'orders', generation: 0 }), PATIENCE).toEqual(last);
  await east.stop();
  return { url: east.url, west };
}

async function restartEast(url: string, west: ManualCluster): Promise<ManualCluster> {
  const east = startCluster('east', url, { west: west.peer });
  await west.replication.addPeer('east', east.peer);
  return east;
}

async function withRunningClone() {
  const { url, west } = await stoppedEast();
  const clone = startCluster('east', await copyByTemplate(server, url), { west: west.peer });
  return { east: await restartEast(url, west), west, clone };
}

it('a backlog arrives whole after a running clone has sent a later write', async () => {
  const { east, west, clone } = await withRunningClone();
  await east.replication.pause('west');
  await write(east, named('real', 50));
  await clone.replication.untilCopied(await clone.produce('orders', 'test'));
  await east.replication.resume('west');
  await expectEachOnce([east], [...EAST, ...WEST, ...named('real', 50)]);
  expect((await west.data('orders')).slice(40)).toEqual(['test', ...named('real', 50)]);
});

it('each write arrives once while a running clone overtakes it', async () => {
  const { east, west, clone } = await withRunningClone();
  for (const text of named('real', 10)) {
    await east.replication.pause('west');
    const real = await east.produce('orders', text);
    await clone.replication.untilCopied(await clone.produce('orders', 'test'));
    await east.replication.resume('west');
    await east.replication.untilCopied(real);
  }
  expect((await west.data('orders')).slice(40)).toEqual(named('real', 10).flatMap((text) => ['test', text]));
});

it('a cluster that is renamed by the steps of the manual has each message once, and so has its peer', async () => {
  const { url, west } = await stoppedEast();
  await write(west, ['during the rename']);
  await query(url, 'DELETE FROM cluster_state');
  const toWest = { ...west.peer, startAt: 'latest' } as const;
  const paris = startCluster('paris', url, { west: toWest });
  await paris.replication.addPeer('west', toWest);
  await write(paris, ['paris']);
  await west.replication.addPeer('paris', paris.peer);
  await west.replication.removePeer('east');
  await expectEachOnce([paris, west], [...EAST, ...WEST, 'during the rename', 'paris']);
});

it('a further cluster that starts empty gets each message once', async () => {
  const { url, west } = await stoppedEast();
  const east = await restartEast(url, west);
  const north = startCluster('north', await newDatabase(server), { east: east.peer, west: west.peer });
  for (const { replication } of [east, west]) await replication.addPeer('north', north.peer);
  await expectEachOnce([east, west, north], [...EAST, ...WEST]);
});

it('a staging copy by the steps of the manual is healthy, and no real cluster gets its messages', async () => {
  const { url, west } = await stoppedEast();
  const staging = startCluster('east', await copyByTemplate(server, url));
  const east = await restartEast(url, west);
  const peersOfStaging = () => staging.replication.status().peers.map(({ peer }) => peer);
  await expect.poll(peersOfStaging, PATIENCE).toEqual(['west']);
  await staging.replication.removePeer('west');
  await write(staging, ['test']);
  await write(east, ['real']);
  await expectEachOnce([east, west], [...EAST, ...WEST, 'real']);
  await expectEachOnce([staging], [...EAST, ...WEST, 'test']);
  await expect.poll(() => staging.replication.status().health, PATIENCE).toBe('healthy');

  const second = startCluster('north', await newDatabase(server), { east: staging.peer });
  await staging.replication.addPeer('north', second.peer);
  await staging.replication.untilAllCopied();
  expect(await second.data('orders')).toEqual([...EAST, 'test']);
});
