/** Pruning shrinks a producer name that has long been silent to its last number and the hashes of its first and last sends. */
import type { BrokerStorage } from 'isthmus';
import { memoryStorage } from 'isthmus/adapters/memory';
import { expect, it } from 'vitest';
import { HandClock } from '../../../support/hand-clock.js';
import { brokerOn, drain, intercepted, numbered, upTo } from '../../../support/storage.js';

const DAY_MS = 24 * 3_600_000;
const REFUSED = { code: 'invalidState' };
const FIRST_RECORD = 'topic/orders/producers/shop/0';
const SMALLEST_LIMITS = { maxOperations: 16, maxBytes: 65_536 };

async function stage(limits: Pick<BrokerStorage, 'updateLimits'> = {}) {
  const inner = memoryStorage();
  /** The size of each record, and of the entries of each log. */
  const sizes = new Map<string, number>();
  const update: BrokerStorage['update'] = (keys, decide) =>
    inner.update(keys, (values) => {
      const change = decide(values);
      for (const { key, value } of change.puts) sizes.set(key, key.length + value.length);
      for (const key of change.deletes) sizes.delete(key);
      for (const { log, index, bytes } of change.appends) {
        if (log.endsWith('/producers')) sizes.set(`${log}#${index}`, log.length + bytes.length);
      }
      return change;
    });
  const storage = { ...inner, ...limits, update };
  const clock = new HandClock();
  const link = intercepted(storage);
  const broker = await brokerOn(storage, { clock });
  const topic = await broker.createTopic('orders');
  const pruner = (await brokerOn(link.storage, { clock })).openTopic('orders');
  const send = (name: string, sequence: number, id = sequence) =>
    topic.producer(name).send(numbered(id, 1), { sequence });
  return {
    broker,
    topic,
    send,
    sizes,
    intercept: link.intercept,
    sendMany: (name: string, count: number) => {
      const producer = topic.producer(name);
      return Promise.all(upTo(count).map((i) => producer.send(numbered(i + 1, 1), { sequence: i + 1 })));
    },
    pruneAfterDays: (days: number) => {
      clock.aheadMs += days * DAY_MS;
      return pruner.prune();
    },
    bytes: () => [...sizes.values()].reduce((sum, size) => sum + size, 0),
    hashRecords: () => [...sizes.keys()].filter((key) => /\/producers\/.*\/\d+$/.test(key)),
  };
}

it('a name with more than 10,000 sends leaves less than 1 kB after a silent week', async () => {
  const { topic, sendMany, pruneAfterDays, bytes } = await stage();
  const before = bytes();
  await sendMany('shop', 10_250);
  await pruneAfterDays(0);
  for (const _ of upTo(6)) await pruneAfterDays(1);
  expect(bytes() - before).toBeGreaterThan(100_000);
  await pruneAfterDays(1);
  expect(bytes() - before).toBeLessThan(1_000);
  expect(await topic.producer('shop').lastSequence()).toBe(10_250);
});

it.each([
  ['without limits', {}],
  ['with the smallest limits', { updateLimits: SMALLEST_LIMITS }],
])('600 of the longest names each leave less than 1 kB on a storage %s', async (_, limits) => {
  const { topic, sendMany, pruneAfterDays, bytes, hashRecords } = await stage(limits);
  const names = upTo(600).map((i) => `${i}`.padEnd(200, 'x'));
  const countOf = (i: number) => (i % 100 === 0 ? 1_500 : 1);
  for (const [i, name] of names.entries()) await sendMany(name, countOf(i));
  await pruneAfterDays(0);
  await pruneAfterDays(7);
  expect(hashRecords()).toHaveLength(names.length);
  expect(bytes() / names.length).toBeLessThan(1_000);
  expect(await Promise.all(names.map((name) => topic.producer(name).lastSequence()))).toEqual(upTo(600).map(countOf));
});

it.each([1, 50, 300, 10_150, 10_250])(
  'after %i sends and a silent month, a job that numbers other messages from 1 is refused, and a retry is not',
  async (count) => {
    const { topic, send, sendMany, pruneAfterDays } = await stage();
    await sendMany('shop', count);
    for (const _ of upTo(30)) await pruneAfterDays(1);
    await sendMany('shop', count);
    await expect(send('shop', 1, 7)).rejects.toMatchObject(REFUSED);
    for (const sequence of [1, count, count + 1]) await send('shop', sequence);
    await expect(send('shop', 1, 7)).rejects.toMatchObject(REFUSED);
    expect(await drain(await topic.subscribe('s'))).toEqual(upTo(count + 1).map((i) => i + 1));
  },
);

it('such a job is also refused if each run begins with the same messages', async () => {
  const { send, sendMany, pruneAfterDays } = await stage();
  await sendMany('shop', 300);
  for (const days of [0, 30]) await pruneAfterDays(days);
  await sendMany('shop', 9);
  await expect(send('shop', 10, 7)).rejects.toMatchObject(REFUSED);
});

it('a longest name with all its first and last hashes leaves less than 1 kB', async () => {
  const { send, sendMany, pruneAfterDays, bytes } = await stage();
  // These names fill the shared record, so the next name needs records of its own.
  for (const i of upTo(40)) await send(`${i}`.padEnd(200, 'x'), 1);
  await pruneAfterDays(0);
  const before = bytes();
  await sendMany('y'.repeat(200), 150);
  for (const days of [1, 7]) await pruneAfterDays(days);
  expect(bytes() - before).toBeLessThan(1_000);
});

it('a name that has shrunk is not written again', async () => {
  const { sendMany, pruneAfterDays, sizes } = await stage();
  await sendMany('shop', 50);
  for (const days of [0, 7]) await pruneAfterDays(days);
  expect(sizes.delete(FIRST_RECORD)).toBe(true);
  for (const days of [1, 7, 1]) await pruneAfterDays(days);
  expect(sizes.has(FIRST_RECORD)).toBe(false);
});

it('a name that comes back can retry and continue, is protected again, and shrinks again', async () => {
  const { topic, send, sendMany, pruneAfterDays, hashRecords } = await stage();
  await sendMany('shop', 250);
  await pruneAfterDays(0);
  await pruneAfterDays(7);
  for (const sequence of [250, 251, 251]) await send('shop', sequence);
  await expect(send('shop', 251, 7)).rejects.toMatchObject(REFUSED);
  await expect(send('shop', 253)).rejects.toMatchObject({ code: 'invalidArgument' });
  expect(await drain(await topic.subscribe('s'))).toEqual(upTo(251).map((i) => i + 1));
  expect(hashRecords()).toHaveLength(2);
  await pruneAfterDays(1);
  await pruneAfterDays(7);
  expect(hashRecords()).toEqual([FIRST_RECORD]);
});

it('a name that sends every six days keeps all its hashes', async () => {
  const { send, sendMany, pruneAfterDays } = await stage();
  await sendMany('shop', 98);
  for (const sequence of [99, 100, 101, 102]) {
    await send('shop', sequence);
    for (const _ of upTo(6)) await pruneAfterDays(1);
  }
  await expect(send('shop', 50, 7)).rejects.toMatchObject(REFUSED);
});

it('a send that had no room for its hash also ends the silence of its name', async () => {
  const { broker, pruneAfterDays } = await stage({ updateLimits: { ...SMALLEST_LIMITS, maxOperations: 17 } });
  const topic = await broker.createTopic('wide', { segments: 8 });
  const producer = topic.producer('shop');
  for (const id of upTo(20)) await producer.send(numbered(id, 1), { sequence: id + 1 });
  await topic.prune();
  await pruneAfterDays(6);
  await producer.send(numbered(20, 200, 200), { sequence: 21 });
  await pruneAfterDays(1);
  await topic.prune();
  await expect(producer.send(numbered(7, 1), { sequence: 20 })).rejects.toMatchObject(REFUSED);
});

it('a send at any step of the shrinking keeps its hash', async () => {
  for (let at = 0, steps = 1; at < steps; at++) {
    const { send, sendMany, pruneAfterDays, intercept } = await stage({ updateLimits: SMALLEST_LIMITS });
    await sendMany('shop', 1_350);
    await pruneAfterDays(0);
    steps = 0;
    intercept(() => (steps++ === at ? send('shop', 1_351) : undefined));
    await pruneAfterDays(7);
    if (at < steps) await expect(send('shop', 1_351, 7)).rejects.toMatchObject(REFUSED);
  }
});

it('after a failure at any step of the shrinking, the next call finishes it', async () => {
  for (let at = 0, hasFailed = true; hasFailed; at++) {
    const { sendMany, pruneAfterDays, intercept, hashRecords } = await stage({ updateLimits: SMALLEST_LIMITS });
    await sendMany('shop', 1_350);
    await pruneAfterDays(0);
    let steps = 0;
    intercept(() => (steps++ === at ? Promise.reject(new Error('the database is away')) : undefined));
    hasFailed = await pruneAfterDays(7).then(
      () => false,
      () => true,
    );
    intercept(() => undefined);
    await pruneAfterDays(0);
    expect(hashRecords()).toEqual([FIRST_RECORD]);
  }
});

it('a clock that was a year ahead does not keep a name from shrinking', async () => {
  const { sendMany, pruneAfterDays, hashRecords } = await stage();
  await sendMany('shop', 150);
  for (const days of [365, -365, 7]) await pruneAfterDays(days);
  expect(hashRecords()).toEqual([FIRST_RECORD]);
});

it('between two daily searches, pruning makes as many calls with 1,000 names as with 10', async () => {
  const callsWith = async (count: number) => {
    const { send, pruneAfterDays, intercept } = await stage();
    for (const i of upTo(count)) await send(`shop-${i}`, 1);
    await pruneAfterDays(0);
    let calls = 0;
    intercept(() => void calls++);
    await pruneAfterDays(0.9);
    return calls;
  };
  expect(await callsWith(1_000)).toBe(await callsWith(10));
});

it('deleting a topic leaves no record of the search', async () => {
  const { broker, send, pruneAfterDays, sizes } = await stage();
  await send('shop', 1);
  await pruneAfterDays(0);
  await broker.deleteTopic('orders');
  expect([...sizes.keys()]).toEqual(['broker']);
});
