/** Runs single topics of two brokers on storages, with the code of a release or with today's. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Clock, createReplicator, SubscriptionFollower, SubscriptionTopic } from 'isthmus';
import type { openBroker } from 'isthmus/adapters/storage';

export type Broker = Awaited<ReturnType<typeof openBroker>>;

interface Sdk {
  readonly createReplicator: typeof createReplicator;
  readonly SubscriptionFollower: typeof SubscriptionFollower;
}

/** A follower advances a mirror every 30 s, and a real storage cannot run on the virtual clock. */
const SPEED = 100;
const FAST_CLOCK: Clock = {
  now: () => performance.timeOrigin + performance.now() * SPEED,
  timeOfDay: () => Date.now(),
  sleep: (ms, signal) => sleep(ms / SPEED, undefined, { signal }),
};

export function replicate(sdk: Sdk, name: string, from: Broker, to: Broker) {
  const [source, remote] = [from.openTopic(name), to.openTopic(name).remote(from.name)];
  const ports = { source: source.source(to.name), cursors: source.cursors(to.name), remote };
  const replicator = sdk.createReplicator(ports, { codecs: {}, cursorDelayMs: 1 });
  replicator.start();
  return replicator;
}

/** Replicates the topic `synced` in both directions, and syncs `billing` from east to west. Returns a function that stops. */
export function sync(sdk: Sdk, east: Broker, west: Broker, active?: string): () => Promise<unknown> {
  const topic: SubscriptionTopic = {
    cluster: (name) => (name === 'east' ? east : west).subscriptions('synced'),
    directions: () => [
      ['east', 'west'],
      ['west', 'east'],
    ],
  };
  const follower = new sdk.SubscriptionFollower({ topic, from: 'east', to: 'west', clock: FAST_CLOCK });
  follower.change(['billing'], 'earliest', active);
  const parts = [follower, replicate(sdk, 'synced', east, west), replicate(sdk, 'synced', west, east)];
  return () => Promise.all(parts.map((part) => part.stop()));
}
