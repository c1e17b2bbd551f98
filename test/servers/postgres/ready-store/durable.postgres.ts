/** The ready store on a server with `synchronous_commit = off`, whose crash undoes the latest ordinary commits. */
import { afterAll, expect, it } from 'vitest';
import { query, startPostgres } from '../../../../scripts/postgres/server.js';
import type { ReadyStore } from '../../../../src/replication/ready-store/index.js';
import { batchesOf, textsIn } from '../../../replication/ready-store/batches.js';
import { writeTo } from '../../../replication/ready-store/cluster.js';
import { FAST, newName, storeAt } from './stage.js';

const server = await startPostgres({
  ...FAST,
  synchronous_commit: 'off',
  wal_writer_delay: '10s',
  bgwriter_lru_maxpages: '0',
  autovacuum: 'off',
});
afterAll(server.stop);

function storeCopy(store: ReadyStore, takesLock: boolean): Promise<void> {
  return store.transaction('orders', async (topic) => {
    if (takesLock) await topic.keys('');
    await topic.append(0, batchesOf('last'), 'west');
  });
}

it.each<[string, (store: ReadyStore) => Promise<unknown>]>([
  ['an append', (store) => writeTo(store, 'orders', 'last')],
  ['a transaction without the lock', (store) => storeCopy(store, false)],
  ['a transaction with the lock', (store) => storeCopy(store, true)],
])('%s outlasts a crash', async (_, write) => {
  const url = await server.createDatabase(newName());
  const store = await storeAt(url);
  await writeTo(store, 'orders', 'first');
  await query(url, 'CHECKPOINT');
  await write(store);
  await server.crashAndRestart();
  expect(await textsIn(store, 'orders')).toEqual(['first', 'last']);
});
