/** The source drops the backlog of Pulsar's replicator while that lags. */
import type { Broker } from '../broker/broker.js';
import { routeBetween } from '../broker/replication.js';
import { cursorName } from '../broker/replicator.js';
import { partitionsOf } from './disks.js';
import type { World } from './world.js';

/**
 * `replicator`: an operator clears only its backlog, so the audit keeps the messages. A `cleared` namespace and a time to live that has
 * `expired` move the audit's subscription too.
 */
export type Drop = 'replicator' | 'cleared' | 'expired';

/** The copies that were on their way are lost too. */
export function dropBacklog(world: World, how: Drop, source: Broker, topic: string, to: string): void {
  world.loop.trace(() => `${source.name} drops the backlog of ${topic} for ${to}: ${how}`);
  for (const partition of partitionsOf(source, topic)) {
    if (how === 'replicator') partition.subscriptions.get(cursorName(to))?.clear();
    else if (how === 'expired') partition.expire(world.loop.nowMs + 1);
    else for (const subscription of partition.durable) subscription.clear();
  }
  routeBetween(world.network, source.name, to).cut(true);
}

/** Closes the ledgers of a topic. The broker deletes them at once, unless a subscription or a retention keeps them. */
export function trimTopic(broker: Broker, topic: string): void {
  for (const partition of partitionsOf(broker, topic)) {
    partition.roll();
    partition.trim();
  }
}
