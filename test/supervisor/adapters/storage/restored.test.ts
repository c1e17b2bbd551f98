/** A storage goes back in time under a running consumer and a running source. */
import type { BrokerStorage, StorageChange } from 'isthmus';
import { memoryStorage } from 'isthmus/adapters/memory';
import { describe, expect, it } from 'vitest';
import { entryChecksum } from '../../../../src/supervisor/core/replication/index.js';
import { HandClock } from '../../../support/hand-clock.js';
import { brokerOn, byKey, drain, numbered, upTo } from '../../../support/storage.js';

async function restorable() {
  let inner = memoryStorage();
  let changes: StorageChange[] = [];
  const storage: BrokerStorage = {
    get: (keys) => inner.get(keys),
    read: (...call) => inner.read(...call),
    update: (keys, decide) =>
      inner.update(keys, (values) => changes[changes.push(decide(values)) - 1] as StorageChange),
  };
  const backUp = () => {
    const backup = [...changes];
    return () => {
      [inner, changes] = [memoryStorage(), [...backup]];
      for (const change of backup) void inner.update([], () => change);
    };
  };
  const topic = await (await brokerOn(storage)).createTopic('orders');
  const send = async (from: number, count: number) => {
    for (const message of numbered(from, count)) await topic.producer('app').send([message]);
  };
  await send(0, 3);
  return { topic, send, backUp, consumer: await topic.subscribe('s') };
}

const from = (first: number, count: number) => upTo(count).map((i) => first + i);

describe('a consumer whose storage goes back in time', () => {
  it.each([1, 3, 5])('gets exactly the %i messages that follow the loss of three', async (count) => {
    const { send, backUp, consumer } = await restorable();
    const restore = backUp();
    await send(3, 3);
    await drain(consumer);
    restore();
    await send(10, count);
    expect(await drain(consumer)).toEqual(from(10, count));
  });

  it('has no backlog until messages follow, and gets them while it waits', async () => {
    const { send, backUp, consumer } = await restorable();
    const restore = backUp();
    await send(3, 3);
    await drain(consumer);
    const waiting = consumer.receive();
    restore();
    expect(await consumer.backlog()).toBe(0);
    await send(10, 1);
    expect((await waiting).messages).toMatchObject([{ partitionKey: 'key 10' }]);
  });

  it('does not acknowledge new messages with a delivery of lost ones', async () => {
    const { topic, send, backUp, consumer } = await restorable();
    await drain(consumer);
    const restore = backUp();
    await send(3, 3);
    const lost = await consumer.receive();
    restore();
    await send(10, 5);
    await lost.acknowledge();
    expect(await drain(await topic.subscribe('s'))).toEqual(from(10, 5));
  });

  it('does not wait for the acknowledgement of a lost delivery', async () => {
    const { topic, send, backUp, consumer } = await restorable();
    await drain(consumer);
    const restore = backUp();
    await send(3, 3);
    await consumer.receive();
    restore();
    await send(10, 5);
    expect(await drain(consumer)).toEqual(from(10, 5));
    expect(await drain(await topic.subscribe('s'))).toEqual([]);
  });

  it('keeps a delivery open of which the storage has lost only the end', async () => {
    const { topic, send, backUp, consumer } = await restorable();
    const restore = backUp();
    await send(3, 3);
    await consumer.receive();
    restore();
    await send(10, 5);
    expect(await drain(consumer)).toEqual(from(10, 5));
    expect(await drain(await topic.subscribe('s'))).toEqual([...upTo(3), ...from(10, 5)]);
  });

  it('gets the messages of segments that reuse the ids of a lost split', async () => {
    const { topic, send, backUp, consumer } = await restorable();
    const restore = backUp();
    await topic.split(0);
    await send(3, 10);
    await drain(consumer);
    restore();
    await send(20, 2);
    await topic.split(0);
    await send(22, 20);
    expect(byKey(await drain(consumer))).toEqual(byKey(from(20, 22)));
  });
});

it('a source whose storage goes back in time holds only the kept entries, and acknowledges nothing after its end', async () => {
  const { topic, send, backUp } = await restorable();
  const [source, limits] = [
    topic.source('west'),
    { maxEntries: 10, maxBytes: 1e6, signal: new AbortController().signal },
  ];
  await source.backlog(0);
  const restore = backUp();
  await send(3, 2);
  const evidence = (await source.read(0, undefined, limits)).entries.map(({ position, bytes }) => ({
    position,
    checksum: entryChecksum(bytes),
  }));
  const last = { ledgerId: 0n, entryId: 4n };
  const waiting = source.read(0, last, limits);
  restore();
  await expect(waiting).rejects.toThrow('was restored');
  await source.acknowledge(0, last);
  await send(10, 1);
  expect(await Promise.all(evidence.map((one) => source.holds?.(0, one)))).toEqual([true, true, true, false, false]);
  expect(await source.backlog(0)).toBe(4);
});

it('the term of a lease rises although its storage has forgotten the earlier terms', async () => {
  const clock = new HandClock(Date.UTC(2030, 0));
  const termOn = async (storage: BrokerStorage) => {
    const lease = await (await brokerOn(storage, { clock })).lead(new AbortController().signal);
    await lease.release();
    clock.advance(1_000);
    return lease.term;
  };
  const storage = memoryStorage();
  await termOn(storage);
  const forgotten = await termOn(storage);
  expect(await termOn(memoryStorage())).toBeGreaterThan(forgotten);
});
