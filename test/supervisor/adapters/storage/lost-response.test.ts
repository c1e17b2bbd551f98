/** The storage fails during a send without `sequence`, and the application repeats each send that rejects. */
import type { BrokerStorage } from 'isthmus';
import { memoryStorage } from 'isthmus/adapters/memory';
import type { Producer } from 'isthmus/adapters/storage';
import { expect, it } from 'vitest';
import { HandClock } from '../../../support/hand-clock.js';
import { brokerOn, byKey, drain, numbered, upTo } from '../../../support/storage.js';

const LOST = 'the connection is lost';

async function stage() {
  const [inner, clock] = [memoryStorage(), new HandClock()];
  const link = { failure: undefined as 'stored' | 'rolledBack' | undefined, staysDown: false, isDown: false };
  const update: BrokerStorage['update'] = async (keys, decide) => {
    if (link.isDown) throw new Error('the database is away');
    const { failure } = link;
    link.failure = undefined;
    if (failure === 'rolledBack') decide(await inner.get(keys));
    else await inner.update(keys, decide);
    if (failure === undefined) return;
    link.isDown = link.staysDown;
    throw new Error(LOST);
  };
  const topic = await (await brokerOn({ ...inner, update }, { clock })).createTopic('orders', { segments: 2 });
  const otherProcess = async () => (await brokerOn(inner, { clock })).openTopic('orders');
  const pass = async (seconds: number) => {
    for (const _ of upTo(seconds)) {
      await new Promise(setImmediate);
      clock.advance(1_000);
    }
  };
  const stored = async () => drain(await (await otherProcess()).subscribe('s'));
  return { inner, topic, link, otherProcess, pass, stored };
}

const sendTwiceAtMost = (producer: Producer, first: number, count = 1) =>
  producer.send(numbered(first, count)).catch(() => producer.send(numbered(first, count)));

it.each(['stored', 'rolledBack'] as const)('sends whose failed transaction is %s arrive once', async (failure) => {
  const { topic, link, stored } = await stage();
  const producer = topic.producer('shop');
  await producer.send(numbered(0, 20));
  link.failure = failure;
  await Promise.all([20, 40, 60].map((first) => sendTwiceAtMost(producer, first, 20)));
  expect(byKey(await stored())).toEqual(byKey(upTo(80)));
});

it.each([
  ['stored', 'fulfilled', 21],
  ['rolledBack', 'rejected', 20],
] as const)('a send that is %s is %s, although other producers send equal messages', async (failure, status, count) => {
  const { topic, link, stored } = await stage();
  link.failure = failure;
  const [first] = await Promise.allSettled(upTo(21).map(() => topic.producer('shop').send(numbered(0, 1))));
  expect([first?.status, (await stored()).length]).toEqual([status, count]);
});

it('a send arrives once if the storage is away for 20 s after its commit, while others write and split', async () => {
  const { topic, link, otherProcess, pass, stored } = await stage();
  Object.assign(link, { failure: 'stored', staysDown: true });
  const sent = sendTwiceAtMost(topic.producer('shop'), 0);
  await pass(20);
  const other = await otherProcess();
  for (const message of numbered(1, 99)) await other.producer('shop').send([message]);
  for (const segmentId of [0, 1]) await other.split(segmentId);
  link.isDown = false;
  await Promise.all([sent, pass(2)]);
  expect(byKey(await stored())).toEqual(byKey(upTo(100)));
});

it('a send rejects with the first error if the storage stays away for more than 30 s', async () => {
  const { topic, link, pass } = await stage();
  Object.assign(link, { failure: 'stored', staysDown: true });
  await Promise.all([expect(topic.producer('shop').send(numbered(0, 1))).rejects.toThrow(LOST), pass(33)]);
});

it('a send that has not reached the storage rejects without a wait', async () => {
  const { topic, link } = await stage();
  link.isDown = true;
  await expect(topic.producer('shop').send(numbered(0, 1))).rejects.toThrow('away');
});

it('the record of a segment stays small, however many processes have sent to it', async () => {
  const { inner, otherProcess } = await stage();
  for (const _ of upTo(100)) await (await otherProcess()).producer('shop').send(numbered(0, 50));
  for (const text of await inner.get(upTo(2).map((id) => `topic/orders/segments/${id}`)))
    expect(text?.length).toBeLessThan(500);
});
