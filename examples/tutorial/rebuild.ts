/**
 * Gives a lost cluster a new folder, with its own messages from the backup of a peer: `rebuild.ts CLUSTER NEW_FOLDER BACKUP_FOLDER`.
 * The peers send their own messages again when the cluster starts.
 */
import { existsSync } from 'node:fs';
import { openTopic } from './layout.js';
import { lmdbStore } from './lmdb-store.js';
import type { Batch } from './message.js';
import { Topic } from './topic.js';

// 1. Read the arguments.
const [cluster, folder, backupFolder] = process.argv.slice(2);
if (!cluster || !folder || !backupFolder) throw new Error('usage: rebuild.ts CLUSTER NEW_FOLDER BACKUP_FOLDER');
if (existsSync(folder)) throw new Error(`${folder} exists: NEW_FOLDER must be a new folder`);
if (!existsSync(backupFolder))
  throw new Error(`${backupFolder} does not exist: BACKUP_FOLDER must have the rows of a peer`);

// 2. Collect the batches that came from the lost cluster. A layout lists parents first, which keeps each key in order.
const backup = new Topic('backup', lmdbStore(backupFolder));
if ((await backup.read('cluster')) === cluster) {
  throw new Error(`${backupFolder} has the rows of ${cluster} itself: start ${cluster} on that folder instead`);
}
const batches: Batch[] = [];
for (const segmentId of (await backup.layout()).segments.keys()) {
  const { length } = await backup.segment(segmentId);
  for (let index = await backup.firstIndex(segmentId); index < length; index++) {
    const { batch } = await backup.batch(segmentId, index);
    if (batch.origin === cluster) batches.push(batch);
  }
}

// 3. A new topic has one segment with one bucket, so each batch fits. With another origin, the batches count as copies, and are not sent.
const topic = await openTopic(cluster, lmdbStore(folder));
await topic.transaction(async (writer) => {
  for (const batch of batches) await writer.append(0, { ...batch, origin: `${cluster} (lost)` });
});
console.log(`${folder} has ${batches.length} batches of ${cluster}`);
