import { type BrokerStorage, createReplicator, pruneSegment } from 'isthmus';
import { MemoryTopic, memoryStorage } from 'isthmus/adapters/memory';
import { createLayout, mergeSegments } from 'isthmus/core';
import { describe, expect, it, vi } from 'vitest';
import { rolloverSegments } from '../../../../src/modules/layout/index.js';
import { storeIn } from '../../../../src/testing/copy-suite.js';
import { sendOf } from '../../../../src/testing/remote-lane.js';
import { copiesOverHttp } from '../../../support/copies-over-http.js';
import { HandClock } from '../../../support/hand-clock.js';
import { brokerOn, byKey, drain, numbered, upTo } from '../../../support/storage.js';

const signal = new AbortController().signal;
const LIMITS = { maxEntries: 100, maxBytes: 1e6, signal };
const eventually = (check: () => unknown) => vi.waitFor(check, { timeout: 20_000, interval: 5 });
const newTopic = async (storage = memoryStorage(), options = {}) =>
  (await brokerOn(storage, options)).createTopic('orders');

/** A storage whose next update fails, before or after it is stored. */
function failing() {
  const inner = memoryStorage();
  const next: ('before' | 'after')[] = [];
  const update: BrokerStorage['update'] = async (...call) => {
    const when = next.shift();
    if (when !== 'before') await inner.update(...call);
    if (when !== undefined) throw new Error('the connection is lost');
  };
  return { storage: { ...inner, update }, fail: (when: 'before' | 'after') => next.push(when) };
}

describe('a producer', () => {
  it('keeps each key in order through splits and merges, with sends that do not wait for each other', async () => {
    const topic = await newTopic();
    const producer = topic.producer('app', { compression: 'lz4' });
    const sends = upTo(10).map((i) => producer.send(numbered(i * 20, 20)));
    await topic.split(0);
    // Segment 1 is replaced while it may be empty, so its children must wait for their grandparent.
    await topic.split(1);
    sends.push(producer.send(numbered(200, 100)));
    const layout = await topic.loadLayout();
    await topic.layoutHost().store.commit(layout.epoch, mergeSegments(layout, 3, 4, { nowMs: 1 }));
    await Promise.all([...sends, producer.send(numbered(300, 100))]);
    expect(byKey(await drain(await topic.subscribe('s', { maxEntries: 1 })))).toEqual(byKey(upTo(400)));
  });

  it('waits between the seal and the next layout, and names the cause if none comes', async () => {
    const topic = await newTopic();
    const { store, segments } = topic.layoutHost();
    await segments.seal([0]);
    const impatient = topic.producer('app', { layoutTimeoutMs: 1 }).send(numbered(0, 1));
    await expect(impatient).rejects.toThrow(/no layout has replaced it within 1 ms: start its layout controller/);
    const sent = topic.producer('app').send(numbered(1, 1));
    await store.commit(0, rolloverSegments(await store.load(), [0], { nowMs: 1 }));
    await sent;
    expect(await drain(await topic.subscribe('s'))).toEqual([1]);
  });

  it.each(['before', 'after'] as const)('stores a numbered send once if it fails %s the commit', async (when) => {
    const { storage, fail } = failing();
    const topic = await newTopic(storage);
    const producer = topic.producer('app');
    const send = (sequence: number) => producer.send(numbered(sequence, 1, 1), { sequence });
    await send(1);
    fail(when);
    const failed = await Promise.allSettled([send(2), send(3)]);
    expect(failed.map(({ status }) => status)).toEqual(['rejected', 'rejected']);
    expect(await topic.producer('app').lastSequence()).toBe(when === 'before' ? 1 : 3);
    await expect(send(5)).rejects.toThrow(/sequence is 5: the next one of producer "app" is [24]/);
    await Promise.all([send(2), send(3)]);
    expect(await drain(await topic.subscribe('s'))).toEqual([1, 2, 3]);
  });

  it('divides a large batch, and stores nothing of a send with a message that is too large', async () => {
    const topic = await newTopic(memoryStorage(), { maxEntryBytes: 1_024 });
    const producer = topic.producer('app');
    const [large, next] = [[...numbered(999, 1), { payload: new Uint8Array(600) }], numbered(0, 200, 1)];
    const [refused] = await Promise.allSettled([producer.send(large), producer.send(next)]);
    expect(refused).toMatchObject({ reason: { code: 'tooLarge' } });
    expect(await drain(await topic.subscribe('s'))).toEqual(upTo(200));
  });
});

describe('a consumer', () => {
  it('starts at the first unacknowledged delivery of its subscription', async () => {
    const topic = await newTopic();
    for (const i of upTo(3)) await topic.producer('app').send(numbered(i, 1));
    const first = await topic.subscribe('s', { maxEntries: 1 });
    const [one, two] = await Promise.all([first.receive(), first.receive(), first.receive()]);
    await two.acknowledge();
    await one.acknowledge();
    expect(await drain(await topic.subscribe('s'))).toEqual([2]);
    expect(await drain(await topic.subscribe('other'))).toEqual([0, 1, 2]);
  });

  it('gets the messages of another process from a storage without `watch`, and stops when its signal aborts', async () => {
    const { watch: _, ...storage } = memoryStorage();
    const [here, there] = [await newTopic(storage), await newTopic(storage)];
    const consumer = await here.subscribe('s');
    await expect(consumer.receive(AbortSignal.timeout(20))).rejects.toThrow(/timeout/);
    const received = consumer.receive();
    await there.split(0);
    await there.producer('app').send(numbered(0, 1));
    expect((await received).messages).toMatchObject([{ partitionKey: 'key 0', producerName: 'app' }]);
  });

  it('stops at an unreadable entry, unless it has `onUnreadable`', async () => {
    const topic = await newTopic();
    await topic.producer('app').send(numbered(0, 1));
    await storeIn(topic.copyStore(), 0, [Uint8Array.of(1, 2)], { producers: {} });
    await topic.producer('app').send(numbered(1, 1));
    await expect(drain(await topic.subscribe('s'))).rejects.toThrow(/entry 0:1 of topic "orders" cannot be read/);
    const onUnreadable = vi.fn();
    expect(await drain(await topic.subscribe('s', { onUnreadable }))).toEqual([1]);
    expect(onUnreadable).toHaveBeenCalledOnce();
  });

  it('reports a storage that has lost an entry', async () => {
    const inner = memoryStorage();
    const topic = await newTopic({ ...inner, read: async (...call) => (await inner.read(...call)).slice(1) });
    for (const i of upTo(2)) await topic.producer('app').send(numbered(i, 1));
    await expect((await topic.subscribe('s')).receive()).rejects.toThrow(/returned entry 1 of .*expected entry 0/);
  });
});

describe('pruning', () => {
  it('deletes only what all consumers and remote clusters have finished', async () => {
    const storage = memoryStorage();
    const topic = await newTopic(storage, { remotes: ['west'], maxReplicaLagMs: 0 });
    const count = async (segmentId: number) =>
      (await storage.read(`topic/orders/segments/${segmentId}`, 0, LIMITS)).length;
    await topic.producer('app').send(numbered(0, 50));
    await topic.split(0);
    await topic.producer('app').send(numbered(50, 50));
    await drain(await topic.subscribe('fast'));
    expect([await topic.prune(), await count(0)]).toEqual([[], 4]);
    const slow = await topic.subscribe('slow');
    const west = new MemoryTopic({ cluster: 'west', layout: createLayout({ nowMs: 0 }) });
    const ports = { source: topic.source('west'), cursors: topic.cursors('west'), remote: west.remote('east') };
    const replicator = createReplicator(ports, { codecs: {} });
    replicator.start();
    await eventually(async () => expect(await Promise.all([0, 1, 2].map(ports.source.backlog))).toEqual([0, 0, 0]));
    await replicator.stop();
    expect([await topic.prune(), await count(0)]).toEqual([[], 4]);
    expect(await drain(slow)).toHaveLength(100);
    expect([await topic.prune(), await count(0), await count(1)]).toEqual([[0], 0, 0]);
    await topic.producer('app').send(numbered(100, 1));
    expect(await drain(slow)).toEqual([100]);
  });

  it('keeps a sealed segment whose end a replicator has not seen, and everything while there is no consumer', async () => {
    const topic = await newTopic();
    await topic.producer('app').send(numbered(0, 1));
    await topic.source('west').acknowledge(0, { ledgerId: 0n, entryId: 0n });
    await topic.split(0);
    await topic.prune();
    expect(await drain(await topic.subscribe('s'))).toEqual([0]);
    expect(await topic.prune()).toEqual([]);
    await topic.source('west').release();
    expect(await topic.prune()).toEqual([0]);
  });
});

describe('a broker', () => {
  it('keeps topics with any names apart, and leaves no record or entry of a deleted one', async () => {
    const inner = memoryStorage();
    const keys = new Set<string>();
    const update: BrokerStorage['update'] = (locked, decide) => {
      for (const key of locked) keys.add(key);
      return inner.update(locked, decide);
    };
    const broker = await brokerOn({ ...inner, update });
    const names = ['a', 'a/segments/0', '__proto__', 'größe\0'];
    for (const [i, name] of names.entries()) {
      await (await broker.createTopic(name)).producer(name).send(numbered(i, 1), { sequence: 1 });
    }
    expect(await broker.topics()).toEqual(names);
    for (const [i, name] of names.entries()) {
      const topic = await broker.createTopic(name, { segments: 8 });
      expect(await drain(await topic.subscribe(name))).toEqual([i]);
      await topic.source(name).backlog(0);
      await topic
        .cursors(name)
        .write(new Map([[0, { session: 1, drained: false, skipped: [], checkpoints: new Map() }]]));
      await broker.deleteTopic(name);
    }
    keys.delete('broker');
    expect((await inner.get([...keys])).filter(Boolean)).toEqual([]);
    expect((await Promise.all([...keys].map((key) => inner.read(key, 0, LIMITS)))).flat()).toEqual([]);
  });

  it('refuses the positions of a deleted topic in the one that replaces it, while producers continue', async () => {
    const broker = await brokerOn(memoryStorage(), { clock: new HandClock() });
    const topic = await broker.createTopic('orders');
    const [producer, source, consumer] = [topic.producer('app'), topic.source('west'), await topic.subscribe('s')];
    await producer.send(numbered(0, 1));
    await source.read(0, undefined, LIMITS);
    const delivery = await consumer.receive();
    await broker.deleteTopic('orders');
    await expect(producer.send(numbered(9, 1))).rejects.toThrow('topic "orders" does not exist');
    const again = await broker.createTopic('orders');
    await Promise.all([again.source('west').backlog(0), again.subscribe('s'), producer.send(numbered(1, 1))]);
    const calls = [source.read(0, undefined, LIMITS), source.acknowledge(0, { ledgerId: 0n, entryId: 0n })];
    const results = await Promise.allSettled([...calls, delivery.acknowledge(), consumer.receive()]);
    const reason = { message: 'topic "orders" was deleted and created again' };
    expect(results).toMatchObject(Array(4).fill({ reason }));
    expect(await drain(await again.subscribe('s'))).toEqual([1]);
  });

  it('gives its storage whole numbers as limits, although a replicator may ask with fractions', async () => {
    const inner = memoryStorage();
    const read = vi.fn(inner.read);
    const topic = await newTopic({ ...inner, read });
    for (const i of upTo(3)) await topic.producer('app').send(numbered(i, 1));
    await topic.source('west').read(0, undefined, { maxEntries: 1.5, maxBytes: 999.5, signal });
    expect(read.mock.calls.map(([, , limits]) => limits)).toEqual([{ maxEntries: 2, maxBytes: 1_000 }]);
  });

  it('stores an entry once if two processes receive it at the same time', async () => {
    const storage = memoryStorage();
    const results: string[] = [];
    const open = async () => {
      const { remote } = copiesOverHttp((await newTopic(storage)).copyStore());
      return remote.open({ segmentId: 5, createdAtMs: 1 }, 0, ({ type }) => results.push(type));
    };
    for (const opened of [await open(), await open()])
      if (opened.type === 'opened') opened.producer.send(sendOf('7:1'));
    await eventually(() => expect(results.toSorted()).toEqual(['duplicate', 'stored']));
  });

  it.each<[string, (storage: BrokerStorage) => Promise<unknown>, RegExp]>([
    ['another cluster', (storage) => brokerOn(storage, { cluster: 'west' }), /"west": the storage belongs to "east"/],
    ['an empty name', async (storage) => (await brokerOn(storage)).createTopic(''), /topic is "": must be a text/],
    ['a long name', async (storage) => (await newTopic(storage)).subscribe('ü'.repeat(101)), /1..200 bytes/],
    ['a lease of 0 ms', (storage) => brokerOn(storage, { leaseMs: 0 }), /leaseMs is 0/],
    ['a split of a missing segment', async (storage) => (await newTopic(storage)).split(7), /segment 7/],
    [
      'an epoch that does not rise',
      async (storage) => {
        const topic = await newTopic(storage);
        await topic.split(0);
        return topic.layoutHost().store.commit(1, { ...pruneSegment(await topic.loadLayout(), 0), epoch: 1 });
      },
      /the epoch of the new layout is 1/,
    ],
    [
      'a newer format',
      async (storage) => {
        const puts = [{ key: 'broker', value: '{"format":2}' }];
        await storage.update(['broker'], () => ({ puts, deletes: [], appends: [], trims: [] }));
        return brokerOn(storage);
      },
      /the storage has format 2: this isthmus reads 1/,
    ],
  ])('refuses %s', async (_, call, message) => {
    const storage = memoryStorage();
    await brokerOn(storage);
    await expect(call(storage)).rejects.toThrow(message);
  });
});

describe('a lease', () => {
  async function pass(clock: HandClock, ms: number) {
    for (let passed = 0; passed <= ms; passed += 500) {
      await new Promise(setImmediate);
      if (passed < ms) clock.advance(500);
    }
  }

  async function twoProcesses() {
    const clock = new HandClock();
    const shared = memoryStorage();
    const cut = { isCut: false };
    const update: BrokerStorage['update'] = (...call) =>
      cut.isCut ? Promise.reject(new Error('the connection is lost')) : shared.update(...call);
    const first = await (await brokerOn({ ...shared, update }, { clock })).lead(signal);
    const onSecond = vi.fn();
    void (await brokerOn(shared, { clock })).lead(signal).then(({ term }) => onSecond(term, first.holds()));
    await pass(clock, 60_000);
    expect([first.term, first.holds(), onSecond.mock.calls]).toEqual([1, true, []]);
    return { clock, cut, first, onSecond };
  }

  it('passes to another process with a higher term, but only after the holder has given it up', async () => {
    const { clock, cut, first, onSecond } = await twoProcesses();
    cut.isCut = true;
    await pass(clock, 15_000);
    expect(onSecond.mock.calls).toEqual([[2, false]]);
    expect(await first.ended).toBe('the lease could not be renewed within 10000 ms');
  });

  it('passes on without the wait after a release', async () => {
    const { clock, first, onSecond } = await twoProcesses();
    await first.release();
    await pass(clock, 2_000);
    expect(onSecond.mock.calls).toEqual([[2, false]]);
  });
});
