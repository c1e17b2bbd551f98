/** Clusters on ready stores, which call each other directly. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type ClusterReport, type Peer, replicateCluster, type Write } from 'isthmus/replication';
import { onTestFinished } from 'vitest';
import type { ReadyStore } from '../../../src/replication/ready-store/index.js';
import { batchesOf, textsIn } from './batches.js';

export const PATIENCE = { timeout: 60_000 };

export type Cluster = ReturnType<typeof startCluster>;

/** The test stops the replication, unless it has done so earlier. The store stays open. */
export function startCluster(name: string, store: ReadyStore, peers: Record<string, Peer<Uint8Array>> = {}) {
  const controller = new AbortController();
  const reports: ClusterReport[] = [];
  const replication = replicateCluster(store, peers, {
    cluster: name,
    format: store.format,
    wait: sleep,
    now: Date.now,
    onError: (report) => reports.push(report),
    signal: controller.signal,
    maxReplicaLagMs: 0,
  });

  async function stop(): Promise<void> {
    controller.abort();
    await replication.done;
  }
  onTestFinished(stop);

  return {
    store,
    replication,
    reports,
    peer: { send: replication.receive },
    write: (topic: string, ...texts: readonly string[]) => writeTo(store, topic, ...texts),
    texts: (topic: string) => textsIn(store, topic),
    stop,
  };
}

export async function startPair(eastStore: ReadyStore, westStore: ReadyStore) {
  const west = startCluster('west', westStore);
  const east = startCluster('east', eastStore);
  await east.replication.addPeer('west', west.peer);
  await west.replication.addPeer('east', east.peer);
  return { east, west };
}

/** Appends to a topic with one segment, and returns the write of the last batch. */
export async function writeTo(store: ReadyStore, topic: string, ...texts: readonly string[]): Promise<Write> {
  const [write, ...others] = await store.append(topic, batchesOf(...texts));
  if (write === undefined || others.length > 0) throw new Error('the append must return exactly one write');
  return write;
}

export async function lifeOf(store: ReadyStore): Promise<string | undefined> {
  return (await store.topic('orders').facts())?.life;
}
