/** Programs that give a used number to other messages. Each send that resolves must be stored. */
import { memoryStorage } from 'isthmus/adapters/memory';
import { expect, it } from 'vitest';
import { HandClock } from '../../../support/hand-clock.js';
import { brokerOn, drain, numbered, upTo } from '../../../support/storage.js';

const DAY_MS = 24 * 3_600_000;
const REFUSED = { code: 'invalidState' };
/** The messages of a later run have ids from here on. The first run sends the id `n` under the number `n`. */
const LATER = 1_000_000;
const range = (first: number, count: number) => upTo(count).map((i) => first + i);

async function afterFirstRun(count: number) {
  const [storage, clock] = [memoryStorage(), new HandClock()];
  const broker = await brokerOn(storage, { clock });
  const topic = await broker.createTopic('orders');
  const consumer = await topic.subscribe('s');
  /** Sends in a new process, and returns the ids of the confirmed messages. */
  const run = async (sequences: readonly number[], offset = 0) => {
    const producer = (await brokerOn(storage, { clock })).openTopic('orders').producer('shop');
    const results = await Promise.allSettled(
      sequences.map((sequence) => producer.send(numbered(offset + sequence, 1, 1), { sequence })),
    );
    for (const result of results) if (result.status === 'rejected') expect(result.reason).toMatchObject(REFUSED);
    return sequences.filter((_, i) => results[i]?.status === 'fulfilled').map((sequence) => offset + sequence);
  };
  const pauseForMonth = async () => {
    for (const _ of upTo(30)) {
      await topic.prune();
      clock.aheadMs += DAY_MS;
    }
  };
  await run(range(1, count));
  await drain(consumer);
  return { broker, topic, run, pauseForMonth, arrived: () => drain(consumer) };
}

it('a service that restarts at 1 after 15,000 sends gets no confirmation, also after a further restart', async () => {
  const { run, arrived } = await afterFirstRun(15_000);
  expect(await run(range(1, 2_000), LATER)).toEqual([]);
  expect(await run(range(2_001, 2_000), LATER)).toEqual([]);
  expect(await arrived()).toEqual([]);
});

it.each([5, 15, 100, 105, 300, 10_105, 10_150])(
  'a monthly job that was killed before it stored the number %i is refused once, and its other sends are stored',
  async (last) => {
    const { run, pauseForMonth, arrived } = await afterFirstRun(last);
    await pauseForMonth();
    const confirmed = await run(range(last, 30), LATER);
    expect(confirmed).toEqual(range(LATER + last + 1, 29));
    expect(await arrived()).toEqual(confirmed);
  },
);

it.each([105, 10_105])('after %i sends and a silent month, each of the last ten numbers is compared', async (last) => {
  const { run, pauseForMonth } = await afterFirstRun(last);
  await pauseForMonth();
  const lastTen = range(last - 9, 10);
  expect(await run(lastTen.slice(0, 1), LATER)).toEqual([]);
  expect(await run(lastTen, LATER)).toEqual([]);
  expect(await run(lastTen)).toEqual(lastTen);
});

it.each([50, 300, 10_100])('after %i sends, a refusal outlasts further sends and a silent month', async (last) => {
  const { run, pauseForMonth, arrived } = await afterFirstRun(last);
  await run([1], LATER);
  await run(range(last + 1, 20));
  await pauseForMonth();
  expect(await run(range(11, 30), LATER)).toEqual([]);
  expect(await arrived()).toEqual(range(last + 1, 20));
});

it('a name that was never refused can repeat all its sends after a silent month', async () => {
  const { run, pauseForMonth, arrived } = await afterFirstRun(300);
  await pauseForMonth();
  expect(await run(range(1, 301))).toEqual(range(1, 301));
  expect(await arrived()).toEqual([301]);
});

it('a refused name that follows the advice of the error continues, and can retry all its later sends', async () => {
  const { topic, run, pauseForMonth, arrived } = await afterFirstRun(300);
  await pauseForMonth();
  await run([1], LATER);
  const producer = topic.producer('shop');
  await expect(producer.send(numbered(LATER, 1), { sequence: 11 })).rejects.toThrow('`lastSequence() + 1`');
  const later = range((await producer.lastSequence()) + 1, 100);
  await run(later);
  await pauseForMonth();
  expect(await run(later)).toEqual(later);
  expect(await arrived()).toEqual(later);
});

it('a refusal does not apply to a topic that is created again', async () => {
  const { broker, topic, run, pauseForMonth } = await afterFirstRun(300);
  await run([1], LATER);
  await broker.deleteTopic('orders');
  await broker.createTopic('orders');
  await run(range(1, 300), LATER);
  await pauseForMonth();
  expect(await run(range(1, 300), LATER)).toEqual(range(LATER + 1, 300));
  expect(await drain(await topic.subscribe('s'))).toEqual(range(LATER + 1, 300));
});
