/** What people do to a subscription on a storage while isthmus follows it. A storage has no clear, skip or expiry. */
import {
  createReplicator,
  SubscriptionFollower,
  type SubscriptionTopic,
  switchSubscription,
  systemClock,
} from 'isthmus';
import { memoryStorage } from 'isthmus/adapters/memory';
import { expect, it } from 'vitest';
import { brokerOn, drain, numbered } from '../../support/storage.js';
import { onModel } from '../../world/on-model.js';

const wait = (seconds = 75) => systemClock.sleep(seconds * 1_000, new AbortController().signal);

async function siteOf(cluster: string, remote: string) {
  const broker = await brokerOn(memoryStorage(), { cluster, remotes: [remote], pollMs: 1_000 });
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
async function stageOf({ late, active }: { late?: string; active?: string } = {}) {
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
  for (const follower of followers) follower.change(['app'], 'earliest', active);
  await wait(15);
  return {
    ...{ east, west },
    lines: () => followers.flatMap((follower) => follower.lines()),
    switchToEast: (more = {}) =>
      switchSubscription({ topic, subscription: 'app', from: 'west', to: 'east', codecs: {}, ...more }),
  };
}

/** The model of Pulsar only lends its virtual clock. */
const story = (title: string, script: () => Promise<void>) => it(title, () => onModel(script), 60_000);

story('consumers that move without a command are followed in both directions, without a setting', async () => {
  const { east, west, lines } = await stageOf();
  await east.consume();
  expect([await west.backlog(), lines()]).toMatchObject([0, [{ from: 'east', failure: undefined }]]);
  await east.send(1);
  await west.consume();
  expect([await east.backlog(), lines()]).toMatchObject([0, [{ from: 'west', failure: undefined }]]);
});

story(
  'a look at a standby that has deleted messages before it had the subscription leaves them on the primary',
  async () => {
    const { east, west } = await stageOf({ late: 'west' });
    await west.look();
    expect(await east.backlog()).toBe(1);
  },
);

story('a switch from such a standby needs a confirmation', async () => {
  const { east, switchToEast } = await stageOf({ late: 'west' });
  expect(await switchToEast()).toMatchObject({ isApplied: false, withoutEvidence: 10 });
  expect(await east.backlog()).toBe(1);
  expect(await switchToEast({ confirm: async (messages: number) => messages === 10 })).toMatchObject({
    isApplied: true,
  });
  expect(await east.backlog()).toBe(0);
});

story('a declared mirror gets the late start of the active cluster', async () => {
  const { east, west } = await stageOf({ late: 'east', active: 'east' });
  await east.look();
  expect(await west.backlog()).toBe(0);
});

story('neither a look at the standby, nor a consumer there, nor a switch undoes a rewind of the primary', async () => {
  const { east, west, lines, switchToEast } = await stageOf();
  await east.consume();
  await east.rewind();
  await west.look();
  expect(await east.backlog()).toBe(1);
  await east.send(1);
  await west.consume();
  expect(lines()).toMatchObject([{ from: 'west', failure: expect.stringContaining('the backlog on east grows') }]);
  expect(await switchToEast()).toMatchObject({ isApplied: false, withoutEvidence: 11 });
  expect(await east.backlog()).toBe(2);
});
