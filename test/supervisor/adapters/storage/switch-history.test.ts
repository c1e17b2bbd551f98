/** Consumers leave a broker whose topic was created again, or whose storage was restored. */
import {
  acceptLosses,
  type BrokerStorage,
  createReplicator,
  failOverSubscription,
  type StorageChange,
  SubscriptionFollower,
  type SubscriptionTopic,
  switchSubscription,
  systemClock,
} from 'isthmus';
import { memoryStorage } from 'isthmus/adapters/memory';
import { describe, expect, it, onTestFinished } from 'vitest';
import { brokerOn, drain, numbered, upTo } from '../../../support/storage.js';
import { until } from '../../../support/until.js';

const fast = {
  now: () => systemClock.now() * 200,
  sleep: (ms: number, signal: AbortSignal) => systemClock.sleep(ms / 200, signal),
};
const range = (first: number, count: number) => upTo(count).map((i) => first + i);

async function site(cluster: string, remotes: readonly string[], segments: number) {
  let inner = memoryStorage();
  let changes: StorageChange[] = [];
  const storage: BrokerStorage = {
    get: (keys) => inner.get(keys),
    read: (...call) => inner.read(...call),
    update: (keys, decide) =>
      inner.update(keys, (values) => changes[changes.push(decide(values)) - 1] as StorageChange),
  };
  const start = async () => {
    const broker = await brokerOn(storage, { cluster, remotes, maxReplicaLagMs: 0 });
    const topic = await broker.createTopic('orders', { segments });
    await topic.subscribe('app');
    return { broker, topic };
  };
  const self = {
    cluster,
    ...(await start()),
    /** Returns a function that restores the storage. */
    backUp() {
      const backup = [...changes];
      return () => {
        [inner, changes] = [memoryStorage(), [...backup]];
        for (const change of backup) void inner.update([], () => change);
      };
    },
    async recreate() {
      await self.broker.deleteTopic('orders');
      Object.assign(self, await start());
    },
    async empty() {
      [inner, changes] = [memoryStorage(), []];
      Object.assign(self, await start());
    },
    async send(first: number, count: number) {
      for (const message of numbered(first, count)) await self.topic.producer('shop').send([message]);
    },
    consume: async () => (await drain(await self.topic.subscribe('app'))).sort((a, b) => a - b),
  };
  return self;
}
type Site = Awaited<ReturnType<typeof site>>;

async function world(names = ['east', 'west']) {
  const others = (name: string) => names.filter((other) => other !== name);
  const sites = await Promise.all(names.map((name) => site(name, others(name), name === 'west' ? 2 : 1)));
  const [east, west, north] = sites as [Site, Site, Site];
  const pairs = sites.flatMap((from) => sites.flatMap((to) => (from === to ? [] : [[from, to] as const])));
  const topic: SubscriptionTopic = {
    cluster: (name) => sites.find(({ cluster }) => cluster === name)?.broker.subscriptions('orders'),
    directions: () => pairs.map(([from, to]) => [from.cluster, to.cluster] as const),
  };
  /** Replicators run only during this call, so a test decides whether they notice a change. */
  const replicate = async (only = pairs) => {
    for (const [from, to] of [...only, ...only]) {
      const [source, cursors] = [from.topic.source(to.cluster), from.topic.cursors(to.cluster)];
      const ports = { source, cursors, remote: to.topic.remote(from.cluster) };
      const replicator = createReplicator(ports, { codecs: {}, cursorDelayMs: 1 });
      replicator.start();
      await replicator.untilReplicated().catch(async (error: Error) => {
        expect(error.message).toContain('the topic was deleted and created again on east');
        await acceptLosses(cursors);
      });
      await replicator.stop();
    }
    // A later message or topic must have another time than the earlier ones.
    const nowMs = Date.now();
    await until(() => Date.now() > nowMs + 1);
  };
  const move = () => switchSubscription({ topic, subscription: 'app', from: 'east', to: 'west', codecs: {} });
  return { east, west, north, topic, replicate, move };
}

/** Each of these prepares the loss of all later messages, and returns the function that causes it. */
const LOSSES = {
  'its topic is created again': (one: Site) => one.recreate,
  'it starts on an empty storage': (one: Site) => one.empty,
  'it is restored': (one: Site) => one.backUp(),
};

describe.each(Object.entries(LOSSES))('the old cluster loses messages because %s', (_, prepare) => {
  it.each(['east', 'west', 'north'] as const)(
    'a switch keeps the lost messages of %s before a replicator has noticed',
    async (origin) => {
      const clusters = await world(['east', 'west', 'north']);
      const { east, west, replicate, move } = clusters;
      const lose = prepare(east);
      await clusters[origin].send(0, 5);
      await replicate();
      await lose();
      expect(await move()).toMatchObject({ acknowledged: 0, remaining: 5, unproven: 5 });
      expect(await west.consume()).toEqual(upTo(5));
    },
  );

  it.each([2, 5, 8])(
    'a switch keeps them, and acknowledges the %i messages that reuse their positions',
    async (count) => {
      const { east, west, replicate, move } = await world();
      const lose = prepare(east);
      await east.send(0, 5);
      await replicate();
      await lose();
      await east.send(10, count);
      await east.consume();
      await replicate();
      await move();
      const delivered = await west.consume();
      expect(delivered.slice(0, 5)).toEqual(upTo(5));
      // A restore is known only when a replicator finds it, so the messages before that come again.
      if (prepare !== LOSSES['it is restored']) expect(delivered).toHaveLength(5);
    },
  );

  it.each(['west', 'north'] as const)(
    'no message of %s is skipped after the replicators have noticed',
    async (origin) => {
      const clusters = await world(['east', 'west', 'north']);
      const { east, west, replicate, move } = clusters;
      const lose = prepare(east);
      await clusters[origin].send(0, 5);
      await replicate();
      await lose();
      await clusters[origin].send(5, 3);
      await replicate();
      const before = await east.consume();
      await move();
      expect([...before, ...(await west.consume())].sort()).toEqual(upTo(8));
    },
  );

  it.each([0, 5, 8])('a follower that runs meanwhile keeps them, if %i new messages are consumed', async (count) => {
    const { east, west, topic, replicate } = await world();
    const lose = prepare(east);
    await east.send(0, 2);
    await replicate();
    const steps: (() => Promise<unknown>)[] = [];
    let observations = 0;
    const observed = async (step: () => Promise<unknown>) => {
      steps.push(step);
      await until(() => steps.length === 0);
      const least = observations + 5;
      await until(() => observations >= least);
    };
    const cluster: SubscriptionTopic['cluster'] = (name) => {
      const port = topic.cluster(name);
      if (port === undefined || name !== 'east') return port;
      const observe = async (subscription: string) => {
        await steps[0]?.().finally(() => steps.shift());
        observations++;
        return port.observe(subscription);
      };
      // The consumers are connected, but do not acknowledge.
      return { ...port, observe, consumers: async () => 1 };
    };
    const follower = new SubscriptionFollower({ topic: { ...topic, cluster }, from: 'east', to: 'west', clock: fast });
    onTestFinished(() => follower.stop());
    follower.change(['app']);
    await observed(async () => {
      await east.send(2, 3);
      await replicate();
    });
    await observed(async () => {
      await lose();
      await east.send(10, count);
      await east.consume();
    });
    await follower.stop();
    await failOverSubscription({ subscription: 'app', lost: 'east', to: west.broker.subscriptions('orders') });
    expect(await west.consume()).toEqual(upTo(5));
  });

  it('a switch keeps the messages that a third cluster has lost in that way before it sent them to the old one', async () => {
    const { west, north, replicate, move } = await world(['east', 'west', 'north']);
    const lose = prepare(north);
    await north.send(0, 5);
    await replicate([[north, west]]);
    await lose();
    await move();
    expect(await west.consume()).toEqual(upTo(5));
  });
});

it.each([
  ['an ordinary topic', false, []],
  ['a topic that was created again', true, upTo(5)],
])('after the first segments of %s are pruned, a switch repeats no consumed message', async (_, isRecreated, kept) => {
  const { east, west, north, replicate, move } = await world(['east', 'west', 'north']);
  await east.send(0, 5);
  await replicate();
  if (isRecreated) await east.recreate();
  for (const [i, one] of [east, west, north].entries()) await one.send(10 + 5 * i, 5);
  await replicate();
  for (const one of [east, north]) await one.topic.split(0);
  for (const [i, one] of [east, north].entries()) await one.send(30 + 5 * i, 5);
  await replicate();
  for (const one of [east, north]) {
    await one.consume();
    await one.topic.prune();
    expect((await one.broker.subscriptions('orders').layout())?.segments.has(0)).toBe(false);
  }
  await replicate();
  await east.send(50, 2);
  await replicate();
  expect(await move()).toMatchObject({ unproven: kept.length });
  expect(await west.consume()).toEqual([...kept, 50, 51]);
});

it.each([false, true])(
  'a switch keeps the messages of a split that a restore has undone (split again: %s)',
  async (isSplitAgain) => {
    const { east, west, replicate, move } = await world();
    const restore = east.backUp();
    await east.topic.split(0);
    await east.send(0, 5);
    await replicate();
    restore();
    if (isSplitAgain) {
      await east.topic.split(0);
      await east.send(10, 20);
      await east.consume();
      await replicate();
    }
    await move();
    expect(await west.consume()).toEqual(upTo(5));
  },
);

it('a switch keeps the messages that the first of two restores has lost, and acknowledges those from before it', async () => {
  const { east, west, replicate, move } = await world();
  await east.send(0, 2);
  await replicate();
  for (const first of [10, 20]) {
    const restore = east.backUp();
    await east.send(first, 3);
    await replicate();
    restore();
    await replicate();
    await east.send(first + 30, 4);
    await replicate();
  }
  await east.consume();
  await move();
  expect((await west.consume()).filter((number) => number < 30)).toEqual([...range(10, 3), ...range(20, 3)]);
});

it('a switch repeats nothing of a topic whose creation time is ahead of the clock', async () => {
  const { east, west, replicate, move } = await world();
  const ahead = await brokerOn(memoryStorage(), {
    clock: { ...systemClock, timeOfDay: () => 1_000 },
    remotes: ['west'],
  });
  await ahead.createTopic('other');
  Object.assign(east, { broker: ahead, topic: await ahead.createTopic('orders') });
  await east.topic.subscribe('app');
  await east.send(0, 5);
  await replicate();
  await east.consume();
  await move();
  expect(await west.consume()).toEqual([]);
});
