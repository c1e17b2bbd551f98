/** Two brokers on storages that replicate a topic, with the followers of its subscription. */
import {
  createReplicator,
  failOverSubscription,
  resyncSubscription,
  SubscriptionFollower,
  type SubscriptionTopic,
  switchSubscription,
  systemClock,
} from 'isthmus';
import { memoryStorage } from 'isthmus/adapters/memory';
import { brokerOn, drain, numbered } from '../../../support/storage.js';

export const wait = (seconds = 75) => systemClock.sleep(seconds * 1_000, new AbortController().signal);

async function siteOf(cluster: string, remote: string) {
  const broker = await brokerOn(memoryStorage(), { cluster, remotes: [remote], pollMs: 1_000, maxReplicaLagMs: 0 });
  const topic = await broker.createTopic('orders', { segments: 1 });
  return {
    ...{ cluster, broker, topic },
    backlog: async () => (await topic.subscribe('app')).backlog(),
    send: (count: number) =>
      topic
        .producer('shop')
        .send(numbered(0, count, 1))
        .then(() => wait(15)),
    consume: async () => drain(await topic.subscribe('app')).then(() => wait()),
    /** A consumer waits for messages, and acknowledges none. */
    async look() {
      const leaving = new AbortController();
      const receiving = (await topic.subscribe('app')).receive(leaving.signal).catch(() => undefined);
      await wait();
      leaving.abort();
      await receiving;
    },
    async rewind() {
      await topic.unsubscribe('app');
      await topic.subscribe('app');
    },
  };
}

/** Both clusters get one batch of 10 messages. The `late` one deletes it before it gets the subscription. */
export async function stageOf({ late, active }: { late?: string; active?: string } = {}) {
  const east = await siteOf('east', 'west');
  const west = await siteOf('west', 'east');
  const pairs = [
    [east, west],
    [west, east],
  ] as const;
  const topic: SubscriptionTopic = {
    cluster: (name) => (name === 'east' ? east : west).broker.subscriptions('orders'),
    directions: () => pairs.map(([from, to]) => [from.cluster, to.cluster]),
  };
  for (const [from, to] of pairs) {
    const ports = { source: from.topic.source(to.cluster), cursors: from.topic.cursors(to.cluster) };
    createReplicator({ ...ports, remote: to.topic.remote(from.cluster) }, { codecs: {} }).start();
  }
  await east.send(10);
  for (const site of [east, west]) {
    if (site.cluster === late) await drain(await site.topic.subscribe('other')).then(() => site.topic.prune());
    await site.topic.subscribe('app');
  }
  const followers = topic.directions().map(([from, to]) => new SubscriptionFollower({ topic, from, to }));
  const start = (setting?: string) => {
    for (const follower of followers) follower.change(['app'], 'earliest', setting);
    return wait(15);
  };
  await start(active);
  const [from, to] = [east.broker.subscriptions('orders'), west.broker.subscriptions('orders')];
  return {
    ...{ east, west, topic },
    start,
    stop: () => Promise.all(followers.map((follower) => follower.stop())),
    resyncWest: () => resyncSubscription({ subscription: 'app', from, to }),
    loseEast: () => failOverSubscription({ subscription: 'app', lost: 'east', to }),
    /** Stores the roles as release 0.5.0 has. */
    store: (roles: object) =>
      Promise.all([from, to].map((one) => one.roles?.write('app', { version: 1, moves: 0, ...roles }))),
    lines: () => followers.flatMap((follower) => follower.lines()),
    switchToEast: (more = {}) =>
      switchSubscription({ topic, subscription: 'app', from: 'west', to: 'east', codecs: {}, ...more }),
  };
}
