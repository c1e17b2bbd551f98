/** The order and the size of the steps in which a backlog is deleted. */
import type { BrokerStorage, StorageChange } from 'isthmus';
import { memoryStorage } from 'isthmus/adapters/memory';
import { expect, it } from 'vitest';
import { HandClock } from '../../../support/hand-clock.js';
import { brokerOn, drain, numbered, upTo } from '../../../support/storage.js';

const SENDS = 500;
const SEGMENTS = 8;

/** Each segment has 500 consumed entries. `msOf` gives the time of a transaction that deletes so many entries. */
async function backlog(msOf = (_entries: number) => 0) {
  const inner = memoryStorage();
  const clock = new HandClock();
  const starts = new Map<string, number>();
  /** For each transaction: the entries that it deleted, and then the distance between the starts of the logs. */
  const steps: { entries: number; spread: number }[] = [];
  const note = ({ trims }: StorageChange) => {
    if (trims.length === 0) return;
    const entries = trims.reduce((sum, { log, before }) => sum + before - (starts.get(log) ?? 0), 0);
    for (const { log, before } of trims) starts.set(log, before);
    const lowest = starts.size < SEGMENTS ? 0 : Math.min(...starts.values());
    steps.push({ entries, spread: Math.max(...starts.values()) - lowest });
    clock.advance(msOf(entries));
  };
  const update: BrokerStorage['update'] = (keys, decide) =>
    inner.update(keys, (values) => {
      const change = decide(values);
      note(change);
      return change;
    });
  const broker = await brokerOn({ ...inner, update }, { clock });
  const topic = await broker.createTopic('orders', { segments: SEGMENTS });
  const consumer = await topic.subscribe('billing');
  const producer = topic.producer('shop');
  const messages = numbered(0, 60, 60);
  await Promise.all(upTo(SENDS).map(() => producer.send(messages)));
  await drain(consumer);
  return { broker, topic, steps, starts };
}

it.each(['prune', 'deleteTopic'])(
  '%s deletes the entries of all segments in the order of their arrival',
  async (call) => {
    const { broker, topic, steps, starts } = await backlog();
    await (call === 'prune' ? topic.prune() : broker.deleteTopic('orders'));
    expect([...starts.values()]).toEqual(Array(SEGMENTS).fill(SENDS));
    expect(Math.max(...steps.map(({ spread }) => spread))).toBe(0);
  },
);

it('a storage that takes long for any transaction gets large steps', async () => {
  const { topic, steps } = await backlog(() => 300);
  await topic.prune();
  expect(steps.length).toBeLessThan(12);
});

it('steps stay short if each entry takes time', async () => {
  const { topic, steps } = await backlog((entries) => 1 + entries / 10);
  await topic.prune();
  expect(Math.max(...steps.map(({ entries }) => entries))).toBeLessThan(500);
  expect(steps.reduce((sum, { entries }) => sum + entries, 0)).toBe(SEGMENTS * SENDS);
});
