/**
 * Replicates in one direction: `replicator.ts FROM_PORT TO_PORT`. It can be killed at any time, and several can run at once.
 *
 * It exits when it loses a connection, as in a failover. The next process goes through the ended shards again, so that a promoted
 * replica gets what it lacks of the parents before their children.
 */
import { setTimeout as wait } from 'node:timers/promises';
import { converge } from './converge.js';
import { copyShard } from './copy-shard.js';
import { connect } from './server.js';
import { StreamLog } from './stream-log.js';

process.on('disconnect', () => process.exit());
const exit = (error: Error) => {
  console.log(`a replicator exits: ${error.message}`);
  process.exit(1);
};
const from = new StreamLog(await connect(Number(process.argv[2]), exit));
const to = new StreamLog(await connect(Number(process.argv[3]), exit));

const copies = new Map<number, Promise<void>>();
for (;;) {
  for (const shard of await from.shards()) {
    if (copies.has(shard.segmentId)) continue;
    const parents = Promise.all(shard.parents.map((id) => copies.get(id)));
    copies.set(shard.segmentId, parents.then(() => copyShard(shard, from, to)).catch(exit));
  }
  await converge(from, to);
  await wait(200);
}
