/** Opens the rows of a broker that has only one topic, and no topic name in its keys. A new broker needs nothing of this file. */
import { parseLayout } from 'isthmus/replication';
import type { Reads, Store } from './store.js';
import { TopicWriter } from './topic.js';

const TOPIC = 'orders';
/** Replaces the row `layout`. A broker for one topic cannot read this text, so it does not take the store for an empty one. */
const MOVED = `the rows have moved to the topic ${TOPIC}`;
const ROWS_IN_A_TRANSACTION = 1_000;

/** Moves the rows into the topic `orders`. After a crash, the next call moves the rest. */
export async function moveOneTopic(store: Store, cluster: string): Promise<void> {
  if ((await store.get('layout')) === undefined) return;

  // 1. The topic keeps its layout, and has the first generation on each cluster.
  await store.transaction(async (rows) => {
    const layout = await rows.get('layout');
    if (layout === undefined || layout === MOVED) return;
    await new TopicWriter(cluster, TOPIC, rows).create(0, parseLayout(JSON.parse(layout)));
    await rows.put('layout', MOVED);
    await rows.remove('term');
  });

  // 2. Each row keeps its text. The windows and the progress become records of isthmus.
  const keys = await store.keys('segment/');
  for (let start = 0; start < keys.length; start += ROWS_IN_A_TRANSACTION) {
    await store.transaction(async (rows) => {
      const topic = new TopicWriter(cluster, TOPIC, rows);
      for (const key of keys.slice(start, start + ROWS_IN_A_TRANSACTION)) {
        const text = await rows.get(key);
        if (text === undefined) continue;
        const isRecord = kindOf(key) === 'window' || kindOf(key) === 'progress';
        await topic.put(isRecord ? `record/${key}` : key, text);
        await rows.remove(key);
      }
    });
  }
}

/**
 * Returns why rows without the name of a cluster belong to another cluster, or undefined. Such rows show their owner by their producer
 * keys: a progress has a key of the owner, and a window has a key of a peer.
 */
export async function findOtherOwner(rows: Reads, cluster: string): Promise<string | undefined> {
  const owners = new Set<string>();
  const peers = new Set<string>();
  for (const key of await rows.keys('segment/')) {
    const isProgress = kindOf(key) === 'progress';
    const producer: string | undefined = isProgress ? JSON.parse((await rows.get(key)) ?? '{}').producer : key;
    const name = producer?.match(/pulsar\.repl\.(.+)\.[\d@]+$/)?.[1];
    if (name !== undefined) (isProgress ? owners : peers).add(name);
  }
  if (owners.has(cluster)) return undefined;
  if (owners.size > 0) return `they belong to ${[...owners].join(' or ')}`;
  return peers.has(cluster) ? `they have copies from ${cluster}, so they belong to a peer` : undefined;
}

/** A key has the form `segment/ID/KIND/...`. */
function kindOf(key: string): string | undefined {
  return key.split('/')[2];
}
