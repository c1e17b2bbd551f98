/** A whole broker for one topic, on `replicateTopic` and a layout controller. Tests of those two, and of `testBroker`, run it. */
import type { ManualOperation } from 'isthmus/core';
import { formatShape, shapeOf } from 'isthmus/join-lattice';
import type { ReplicationDestination, ReplicationStatus, TopicReplication } from 'isthmus/send-queue';
import { acknowledge, consume, type Delivery, produce } from './clients.js';
import { type LayoutPeer, layoutPeerOf, startController } from './controller.js';
import type { Host } from './host.js';
import type { Batch, Message } from './message.js';
import { prune } from './prune.js';
import { destinationOf } from './receive.js';
import { deleteOldBatches } from './retention.js';
import { replicate } from './send.js';
import type { Topic } from './topic.js';

const PRUNE_MS = 500;
/** A peer that is restored from a backup gets its lost copies again only while this cluster has them. */
const RETENTION_MS = 7 * 24 * 3_600_000;

/** The requests of other clusters. */
export interface Peer extends ReplicationDestination<Batch>, LayoutPeer {}

/** All requests: those of other clusters, of clients and of operators. Each takes and returns JSON. */
export interface Broker extends Peer {
  produce(messages: readonly Message[]): Promise<void>;
  consume(): Promise<Delivery[]>;
  acknowledge(batches: readonly { segmentId: number; index: number }[]): Promise<void>;
  operate(operation: ManualOperation): Promise<void>;
  status(): Promise<Status>;
}

export interface Status {
  readonly shape: string;
  readonly activeIds: readonly number[];
  readonly sealedCount: number;
  readonly destinations: readonly ({ readonly to: string } & ReplicationStatus)[];
}

export async function startBroker(host: Host, topic: Topic, peers: ReadonlyMap<string, Peer>): Promise<Broker> {
  // 1. The controller comes first, because it completes a layout change that a crash has interrupted.
  const controller = await startController(host, topic, peers);

  // 2. Each cluster sends its own messages to every other cluster.
  const replications = new Map([...peers].map(([to, peer]) => [to, replicate(host, topic, to, peer)]));

  // 3. Delete what all readers have finished.
  void keepPruning(host, topic, [...replications.values()]);

  // 4. Answer requests.
  return {
    ...destinationOf(topic),
    ...layoutPeerOf(controller),
    async produce(messages) {
      await produce(topic, messages);
      // The loops would find the new batches at their next poll anyway.
      for (const replication of replications.values()) replication.wake();
    },
    consume: () => consume(topic),
    acknowledge: (batches) => acknowledge(topic, batches),
    operate: async (operation) => controller.operate(operation),
    status: () => statusOf(topic, replications),
  };
}

async function keepPruning(host: Host, topic: Topic, replications: readonly TopicReplication[]): Promise<void> {
  while (!host.signal.aborted) {
    await prune(topic, replications).catch(host.onError);
    await deleteOldBatches(topic, replications, Date.now() - RETENTION_MS).catch(host.onError);
    await host.wait(PRUNE_MS);
  }
}

async function statusOf(topic: Topic, replications: ReadonlyMap<string, TopicReplication>): Promise<Status> {
  const layout = await topic.layout();
  return {
    shape: formatShape(shapeOf(layout)),
    activeIds: layout.active.map(({ segmentId }) => segmentId),
    sealedCount: layout.segments.size - layout.active.length,
    destinations: Array.from(replications, ([to, replication]) => ({ to, ...replication.status() })),
  };
}
