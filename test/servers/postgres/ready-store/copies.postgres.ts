/** Copies of a ready store on PostgreSQL: a clone that runs by mistake, and the steps of docs/library/clusters.md. */
import { afterAll, expect, it } from 'vitest';
import { query, startPostgres } from '../../../../scripts/postgres/server.js';
import { numbered } from '../../../replication/ready-store/batches.js';
import { type Cluster, PATIENCE, startCluster, startPair } from '../../../replication/ready-store/cluster.js';
import { copyByTemplate, FAST, newName, processAt, storeAt } from './stage.js';

const server = await startPostgres(FAST);
afterAll(server.stop);

const EAST = numbered('east', 20);
const WEST = numbered('west', 20);

const emptyStore = async () => storeAt(await server.createDatabase(newName()));

async function expectEachOnce(clusters: readonly Cluster[], texts: readonly string[]): Promise<void> {
  for (const { replication } of clusters) await replication.untilAllCopied();
  for (const cluster of clusters) expect((await cluster.texts('orders')).sort()).toEqual(texts.toSorted());
}

/** East and west have exchanged their messages, and east has stopped. */
async function stoppedEast() {
  const url = await server.createDatabase(newName());
  const { store, end } = await processAt(url);
  const { east, west } = await startPair(store, await emptyStore());
  const { topic } = await east.write('orders', ...EAST);
  await west.write('orders', ...WEST);
  await expectEachOnce([east, west], [...EAST, ...WEST]);
  await expect.poll(() => east.replication.deletableUpTo(topic), PATIENCE).toBeDefined();
  await east.stop();
  await end();
  return { url, west };
}

async function restartEast(url: string, west: Cluster): Promise<Cluster> {
  const east = startCluster('east', await storeAt(url), { west: west.peer });
  await west.replication.addPeer('east', east.peer);
  return east;
}

async function withRunningClone() {
  const { url, west } = await stoppedEast();
  const clone = startCluster('east', await storeAt(await copyByTemplate(server, url)), { west: west.peer });
  return { east: await restartEast(url, west), west, clone };
}

it('a backlog arrives whole after a running clone has sent a later write', async () => {
  const { east, west, clone } = await withRunningClone();
  await east.replication.pause('west');
  await east.write('orders', ...numbered('real', 50));
  await clone.replication.untilCopied(await clone.write('orders', 'test'));
  await east.replication.resume('west');
  await expectEachOnce([east], [...EAST, ...WEST, ...numbered('real', 50)]);
  expect((await west.texts('orders')).slice(40)).toEqual(['test', ...numbered('real', 50)]);
});

it('each write arrives once and in order while a running clone overtakes it', async () => {
  const { east, west, clone } = await withRunningClone();
  const real = numbered('real', 20);
  for (const text of real) {
    await east.write('orders', text);
    await clone.replication.untilCopied(await clone.write('orders', 'test'));
  }
  await east.replication.untilAllCopied();
  const copies = (await west.texts('orders')).slice(40);
  expect(copies.filter((text) => text !== 'test')).toEqual(real);
  expect(copies).toHaveLength(40);
});

it('a cluster that is renamed by the steps of the manual has each message once, and so has its peer', async () => {
  const { url, west } = await stoppedEast();
  await west.write('orders', 'during the rename');
  await query(url, 'UPDATE isthmus.ready_store SET state = NULL');
  const toWest = { ...west.peer, startAt: 'latest' } as const;
  const paris = startCluster('paris', await storeAt(url), { west: toWest });
  await paris.replication.addPeer('west', toWest);
  await paris.write('orders', 'paris');
  await west.replication.addPeer('paris', paris.peer);
  await west.replication.removePeer('east');
  await expectEachOnce([paris, west], [...EAST, ...WEST, 'during the rename', 'paris']);
});

it('a further cluster that starts empty gets each message once', async () => {
  const { url, west } = await stoppedEast();
  const east = await restartEast(url, west);
  const north = startCluster('north', await emptyStore(), { east: east.peer, west: west.peer });
  for (const { replication } of [east, west]) await replication.addPeer('north', north.peer);
  await expectEachOnce([east, west, north], [...EAST, ...WEST]);
});

it('a staging copy by the steps of the manual is healthy, and no real cluster gets its messages', async () => {
  const { url, west } = await stoppedEast();
  const staging = startCluster('east', await storeAt(await copyByTemplate(server, url)));
  const east = await restartEast(url, west);
  await expect.poll(() => staging.replication.status().peers.map(({ peer }) => peer), PATIENCE).toEqual(['west']);
  await staging.replication.removePeer('west');
  await staging.write('orders', 'test');
  await east.write('orders', 'real');
  await expectEachOnce([east, west], [...EAST, ...WEST, 'real']);
  await expectEachOnce([staging], [...EAST, ...WEST, 'test']);
  await expect.poll(() => staging.replication.status().health, PATIENCE).toBe('healthy');
});
