/** The ready store on SQLite under a running replication, with copies and restores of its file. */
import { copyFileSync } from 'node:fs';
import type { Write } from 'isthmus/replication';
import { expect, it, vi } from 'vitest';
import { numbered } from '../ready-store/batches.js';
import { type Cluster, startCluster, startPair } from '../ready-store/cluster.js';
import { testReplicated } from '../ready-store/replicated.js';
import { copyOnline, newFile, storeIn } from './stage.js';

testReplicated((options) => storeIn(newFile(), options));

const ONE = numbered('one history', 5);
const OTHER = numbered('other history', 5);

/** Positions come from the clock. So two histories of a store that write at the same time get the same positions. */
async function writeAt(atMs: number, cluster: Cluster, texts: readonly string[]): Promise<Write> {
  const clock = vi.spyOn(Date, 'now').mockReturnValue(atMs);
  const write = await cluster.write('orders', ...texts).finally(() => clock.mockRestore());
  await cluster.replication.untilCopied(write);
  return write;
}

async function close({ stop, store }: Cluster): Promise<void> {
  await stop();
  await store.close();
}

/** West has the first write of east. `copy` is for a copy of east's file. */
async function twoClusters() {
  const [file, copy] = [newFile(), newFile()];
  const { east, west } = await startPair(await storeIn(file), await storeIn(newFile()));
  await east.replication.untilCopied(await east.write('orders', 'first'));
  const startEastIn = async (path: string) => startCluster('east', await storeIn(path), { west: west.peer });
  return { file, copy, east, west, startEastIn };
}

async function expectBothHistories(west: Cluster, one: Write, other: Write): Promise<void> {
  expect(other.position).toEqual(one.position);
  expect(await west.texts('orders')).toEqual(['first', ...ONE, ...OTHER]);
}

it('a peer gets each write of a file and of its running copy, although their positions are the same', async () => {
  const { file, copy, east, west, startEastIn } = await twoClusters();
  await close(east);
  copyFileSync(file, copy);
  const [real, clone] = [await startEastIn(file), await startEastIn(copy)];
  const atMs = Date.now();
  await expectBothHistories(west, await writeAt(atMs, clone, ONE), await writeAt(atMs, real, OTHER));
});

it('a peer gets each write after a file is restored in place, although its positions return', async () => {
  const { file, copy, east, west, startEastIn } = await twoClusters();
  await copyOnline(file, copy);
  const atMs = Date.now() + 1;
  const undone = await writeAt(atMs, east, ONE);
  await close(east);
  copyFileSync(copy, file);
  await expectBothHistories(west, undone, await writeAt(atMs, await startEastIn(file), OTHER));
});

it('a peer gets each write after an online restore under the running store, although its positions return', async () => {
  const { file, copy, east, west } = await twoClusters();
  await copyOnline(file, copy);
  const atMs = Date.now() + 1;
  const undone = await writeAt(atMs, east, ONE);
  await copyOnline(copy, file);
  await expectBothHistories(west, undone, await writeAt(atMs, east, OTHER));
  expect(await east.texts('orders')).toEqual(['first', ...OTHER]);
});
