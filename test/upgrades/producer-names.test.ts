/** Numbered sends on a storage that the last release shares with today's version, or that 0.10.0 has filled with other hashes. */
import { memoryStorage } from 'isthmus/adapters/memory';
import { type BrokerTopic, openBroker } from 'isthmus/adapters/storage';
import { expect, it } from 'vitest';
import { LAST_RELEASE } from '../../scripts/releases.js';
import { HandClock } from '../support/hand-clock.js';
import { releasedBroker } from '../support/released-broker.js';
import { drain, numbered, upTo } from '../support/storage.js';

const openLast = await releasedBroker(LAST_RELEASE);
const openWithOtherHashes = await releasedBroker('d57dfed1');

async function bothVersions(openReleased = openLast) {
  const storage = memoryStorage();
  const clock = new HandClock();
  const options = { cluster: 'east', remotes: [], clock };
  const brokers = { release: await openReleased(storage, options), today: await openBroker(storage, options) };
  const topics = {
    release: await brokers.release.createTopic('orders'),
    today: brokers.today.openTopic('orders'),
  };
  return { storage, clock, brokers, topics, stored: async () => drain(await topics.today.subscribe('s')) };
}

/** Sends the message `id` under the number `id + 1`. */
function send(topic: BrokerTopic, id: number, attempt = 1) {
  const stamps = { eventTimeMs: attempt, properties: [['trace', `${attempt}`]] } as const;
  const messages = numbered(id, 1).map((message) => ({ ...message, ...stamps }));
  return topic.producer('shop').send(messages, { sequence: id + 1 });
}

const DIRECTIONS = [
  ['0.10.0', 'today', openWithOtherHashes, 'release', 'today'],
  ['the last release', 'today', openLast, 'release', 'today'],
  ['today', 'the last release', openLast, 'today', 'release'],
] as const;

it.each(DIRECTIONS)(
  'the sends of %s can be retried by %s, unchanged or with new stamps',
  async (_, __, open, first, second) => {
    const { topics, stored } = await bothVersions(open);
    for (const id of upTo(150)) await send(topics[first], id);
    // The second version stores a send in a record that the first version has begun.
    for (const id of upTo(151)) await send(topics[second], id);
    for (const id of upTo(150)) await send(topics[second], id, 2);
    expect(await stored()).toEqual(upTo(151));
  },
);

it('both versions store sends in turn, and each retries all sends of the other with new stamps', async () => {
  const { topics, stored } = await bothVersions();
  for (const id of upTo(120)) {
    const [writer, other] = id % 2 === 0 ? [topics.today, topics.release] : [topics.release, topics.today];
    await send(writer, id);
    for (let earlier = id; earlier >= 0; earlier -= 2) await send(other, earlier, 2);
  }
  expect(await stored()).toEqual(upTo(120));
});

it.each(DIRECTIONS)(
  'after %s, two instances of %s with different messages are refused',
  async (_, __, open, first, second) => {
    const { topics, stored } = await bothVersions(open);
    await send(topics[first], 0);
    await send(topics[second], 1);
    const collision = topics[second].producer('shop').send(numbered(7, 1), { sequence: 2 });
    await expect(collision).rejects.toMatchObject({ code: 'invalidState' });
    expect(await stored()).toEqual([0, 1]);
  },
);

it.each(DIRECTIONS)('the hashes of %s are deleted when %s deletes the topic', async (_, __, open, first, second) => {
  const { storage, brokers, topics } = await bothVersions(open);
  const hashes = () => storage.get(['topic/orders/producers/shop/0']);
  await send(topics[first], 0);
  expect(await hashes()).not.toEqual([undefined]);
  await brokers[second].deleteTopic('orders');
  expect(await hashes()).toEqual([undefined]);
});

it('a name that 0.10.0 has left shrinks after a week without a send, and continues', async () => {
  const { storage, clock, topics, stored } = await bothVersions(openWithOtherHashes);
  const hashes = () => storage.get(upTo(2).map((slot) => `topic/orders/producers/shop/${slot}`));
  for (const id of upTo(150)) await send(topics.release, id);
  await topics.today.prune();
  expect(await hashes()).not.toContain(undefined);
  clock.aheadMs += 7 * 24 * 3_600_000;
  await topics.today.prune();
  expect(await hashes()).toEqual([undefined, undefined]);

  for (const id of [149, 150]) await send(topics.today, id, 2);
  expect(await stored()).toEqual(upTo(151));
});

it.each(['159466fc', LAST_RELEASE] as const)(
  'a name that release %s has shrunk gets no confirmation for other messages after a refusal',
  async (release) => {
    const { clock, topics, stored } = await bothVersions(await releasedBroker(release));
    for (const id of upTo(150)) await send(topics.release, id);
    for (const days of [0, 7]) {
      clock.aheadMs += days * 24 * 3_600_000;
      await topics.release.prune();
    }
    for (const sequence of [1, 11, 150]) {
      const reuse = topics.today.producer('shop').send(numbered(777, 1), { sequence });
      await expect(reuse).rejects.toMatchObject({ code: 'invalidState' });
    }
    await send(topics.release, 150);
    expect(await stored()).toEqual(upTo(151));
  },
);

it('0.12.0 refuses reused numbers of a name that has shrunk today, and continues that name', async () => {
  const { storage, clock, topics, stored } = await bothVersions();
  for (const id of upTo(150)) await send(topics.today, id);
  for (const days of [0, 7]) {
    clock.aheadMs += days * 24 * 3_600_000;
    await topics.today.prune();
  }
  const openReleased = await releasedBroker('159466fc');
  const topic = (await openReleased(storage, { cluster: 'east', remotes: [] })).openTopic('orders');
  const reuse = topic.producer('shop').send(numbered(7, 1), { sequence: 1 });
  await expect(reuse).rejects.toMatchObject({ code: 'invalidState' });
  for (const id of upTo(151)) await send(topic, id, 2);
  expect(await stored()).toEqual(upTo(151));
});
