/** The traits of a producer that fences the others. */
import { type Classic, onBothVersions } from './classic.js';
import type { Lab } from './lab.js';

/** All producers share a connection, so the broker gets their commands in the order of the script. */
const producer = ({ lab, topic }: Classic, options: Parameters<Lab['producer']>[0] = {}) =>
  lab.producer({ topic, connection: 'control', ...options });

const fence = (topic: Classic, waiters: number) =>
  Promise.all([
    producer(topic, { name: 'fence', access: 'exclusiveWithFencing' }),
    ...Array.from({ length: waiters }, (_, i) => producer(topic, { name: `waiter ${i}`, access: 'waitForExclusive' })),
  ]);

async function look(when: string, topic: Classic): Promise<void> {
  await topic.lab.pause();
  const listed = (await topic.get('stats')).publishers.map(({ producerName }: Record<string, string>) => producerName);
  const other = await producer(topic);
  await other.close();
  topic.lab.see(when, { listed: listed.sort(), other: other.events[0]?.split(',')[0] });
}

async function fenceBusy(topic: Classic, waiters: number) {
  await topic.create('s');
  const busy = [await producer(topic), await producer(topic)];
  for (const { send } of busy) for (let i = 0; i < 50; i++) void send('x'.repeat(1_000));
  return fence(topic, waiters);
}

export const FENCE_TRAITS: Readonly<Record<string, (lab: Lab) => Promise<void>>> = {
  'a fence is forgotten when a fenced producer has stored its last send': onBothVersions(async (topic) => {
    await fenceBusy(topic, 0);
    await look('fenced', topic);
  }),

  'waiters keep a fence, and a later fence removes them': onBothVersions(async (topic, lab) => {
    const [, ...waiters] = await fenceBusy(topic, 3);
    await look('with waiters', topic);
    const later = await producer(topic, { name: 'later', access: 'exclusiveWithFencing' });
    await look('a later fence', topic);
    lab.see('the last waiter', waiters.at(-1)?.events.at(-1));
    await later.close();
    await look('without it', topic);
  }),

  'a topic that is terminated with the waiters of a fence stays busy': onBothVersions(async (topic) => {
    await topic.create('s');
    await topic.write(1);
    await fence(topic, 2);
    await topic.call('POST', 'terminate');
    await look('terminated', topic);
    await topic.reload();
    await look('after a load', topic);
  }),
};
