/**
 * Gives a lost cluster a new folder, with its own messages from the backup of a peer: `rebuild.ts CLUSTER NEW_FOLDER BACKUP_FOLDER`.
 * The peers send their own messages again when the cluster starts.
 */
import { existsSync } from 'node:fs';
import { Cluster, openCluster, VERSION } from './cluster.js';
import { lmdbStore } from './lmdb-store.js';
import { FACTS, newLayout, type TopicReader, type TopicWriter } from './topic.js';

// 1. Read the arguments.
const [name, folder, backupFolder] = process.argv.slice(2);
if (!name || !folder || !backupFolder) throw new Error('usage: rebuild.ts CLUSTER NEW_FOLDER BACKUP_FOLDER');
if (existsSync(folder)) throw new Error(`${folder} exists: NEW_FOLDER must be a new folder`);
if (!existsSync(backupFolder))
  throw new Error(`${backupFolder} does not exist: BACKUP_FOLDER must have the rows of a peer`);

// 2. Open the backup.
const backup = new Cluster('backup', lmdbStore(backupFolder));
const owner = JSON.parse((await backup.store.get('cluster')) ?? '{}');
if (owner.version !== VERSION) {
  throw new Error(`${backupFolder} has no rows of the version ${VERSION}: start its own cluster on that folder once`);
}
if (owner.name === name)
  throw new Error(`${backupFolder} has the rows of ${name} itself: start ${name} on that folder instead`);

// 3. Each name gets the generation that it has in the backup, also the name of a deleted topic.
const cluster = await openCluster(name, lmdbStore(folder));
let count = 0;
for (const key of await backup.store.keys(FACTS)) {
  const old = backup.topic(key.slice(FACTS.length));
  const { exists, generation } = await old.facts();
  await cluster.transaction(old.name, async (topic) => {
    if (!exists) return topic.saveGeneration(generation);
    await topic.create(generation, newLayout());
    await takeOwnBatches(old, topic);
  });
}
console.log(`${folder} has ${count} batches of ${name}`);

/** A layout lists parents first, which keeps each key in order. The new topic has one segment with one bucket, so each batch fits. */
async function takeOwnBatches(old: TopicReader, topic: TopicWriter): Promise<void> {
  for (const segmentId of (await old.layout()).segments.keys()) {
    const { length } = await old.segment(segmentId);
    const own = (await old.slice(segmentId, 0, length)).filter(({ origin }) => origin === name);
    const batches = own.map(({ batch }) => batch);
    // With another origin, a batch counts as a copy, and is not sent to the peers a second time.
    await topic.append(0, batches, `${name} (lost)`);
    count += batches.length;
  }
}
