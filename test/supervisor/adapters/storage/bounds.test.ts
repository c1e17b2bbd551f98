/** Each step of a broker stays within the limits of its storage, and no record grows with history. */

import type { BrokerStorage, MessageFields } from 'isthmus';
import { memoryStorage } from 'isthmus/adapters/memory';
import { createLayout, DedupWindow, mergeSegments, producerKey } from 'isthmus/core';
import { describe, expect, it, vi } from 'vitest';
import { FULL_RANGE } from '../../../../src/modules/ring/index.js';
import { storeIn } from '../../../../src/testing/copy-suite.js';
import { sendOf } from '../../../../src/testing/remote-lane.js';
import { copiesOverHttp } from '../../../support/copies-over-http.js';
import { HandClock } from '../../../support/hand-clock.js';
import { optimisticStorage } from '../../../support/optimistic-storage.js';
import { brokerOn, drain, numbered, upTo } from '../../../support/storage.js';

const ALL = { maxEntries: 10_000, maxBytes: 1e9 };
const SMALL = { maxOperations: 16, maxBytes: 65_536 };
const settle = () => new Promise(setImmediate);

async function onSmallStorage(segments = 1) {
  const { storage, seen } = optimisticStorage(SMALL);
  const broker = await brokerOn(storage);
  const topic = await broker.createTopic('orders', { segments });
  const producer = topic.producer('app');
  const fill = (count: number) => Promise.all(upTo(count).map((i) => producer.send(numbered(i, 1, 1))));
  const left = async () => {
    const keys = [...seen.written].filter((key) => key.startsWith('topic/'));
    const found = await Promise.all(
      keys.map(async (key) => [...(await storage.get([key])), ...(await storage.read(key, 0, ALL))]),
    );
    return found.flat().filter(Boolean);
  };
  return { storage, seen, broker, topic, producer, fill, left };
}

describe('a broker on a storage with limits', () => {
  it('stores, delivers and prunes more entries than one transaction takes', async () => {
    const { storage, topic, fill } = await onSmallStorage();
    await fill(200);
    expect(await drain(await topic.subscribe('s'))).toEqual(upTo(200));
    await topic.prune();
    expect(await storage.read('topic/orders/segments/0', 0, ALL)).toEqual([]);
  });

  it('stores a request with more copies than one transaction takes', async () => {
    const { topic } = await onSmallStorage();
    const results: string[] = [];
    const opened = await copiesOverHttp(topic.copyStore()).remote.open(
      { segmentId: 0, createdAtMs: 1 },
      0,
      ({ type }) => results.push(type),
    );
    for (const i of upTo(100)) if (opened.type === 'opened') opened.producer.send(sendOf(`7:${i}`));
    await expect.poll(() => results, { interval: 5 }).toEqual(Array(100).fill('stored'));
    expect(await topic.source('reader').backlog(0)).toBe(100);
  });

  it('refuses a send that no transaction can take, names the limit, and stores the sends around it', async () => {
    const { topic, producer } = await onSmallStorage();
    const large = Array(4).fill({ partitionKey: 'key 0', payload: new Uint8Array(20_000) });
    const [, refused] = await Promise.allSettled(
      [numbered(0, 1), large, numbered(1, 1)].map((one) => producer.send(one)),
    );
    const message = expect.stringContaining('`updateLimits.maxBytes` of the storage is 65536');
    expect(refused).toMatchObject({ reason: { code: 'tooLarge', message } });
    expect(await drain(await topic.subscribe('s'))).toEqual([0, 1]);
  });

  it('splits and prunes a topic with more segments than one transaction takes, and locks no other segment', async () => {
    const { seen, topic, fill } = await onSmallStorage(12);
    await fill(1);
    await drain(await topic.subscribe('s'));
    for (const segmentId of upTo(6)) await topic.split(segmentId);
    seen.updates.length = 0;
    await topic.split(6);
    expect(
      seen.updates
        .flat()
        .filter((key) => key.includes('segments'))
        .toSorted(),
    ).toEqual([24, 25, 6].map((id) => `topic/orders/segments/${id}`));
    expect(await topic.prune()).toEqual(upTo(7));
  });

  it('deletes a topic with many entries, subscriptions and numbered producers, and leaves nothing', async () => {
    const { broker, topic, fill, left } = await onSmallStorage();
    await fill(50);
    for (const i of upTo(20)) await topic.subscribe(`s${i}`);
    for (const i of upTo(60)) await topic.producer(`p${i}`.padEnd(150, '.')).send(numbered(i, 1), { sequence: 1 });
    await broker.deleteTopic('orders');
    expect([await broker.topics(), await left()]).toEqual([[], []]);
  });

  it.each(['deleteTopic', 'createTopic'] as const)('finishes an interrupted deletion in %s', async (call) => {
    const { storage, broker, producer, fill } = await onSmallStorage();
    await fill(50);
    let updates = 4;
    const update: BrokerStorage['update'] = (...call) =>
      updates-- > 0 ? storage.update(...call) : Promise.reject(new Error('cut'));
    await expect((await brokerOn({ ...storage, update })).deleteTopic('orders')).rejects.toThrow('cut');
    expect(await storage.read('topic/orders/segments/0', 0, ALL)).not.toEqual([]);
    await expect(producer.send(numbered(0, 1))).rejects.toThrow('topic "orders" does not exist');
    await broker[call]('orders');
    expect(await storage.read('topic/orders/segments/0', 0, ALL)).toEqual([]);
  });

  it.each<[string, BrokerStorage['updateLimits'], number | undefined, RegExp]>([
    ['too few operations', { ...SMALL, maxOperations: 5 }, undefined, /updateLimits.maxOperations is 5/],
    [
      'a larger entry than it takes',
      SMALL,
      1e6,
      /maxEntryBytes is 1000000: must be at most 32768, because `updateLimits/,
    ],
  ])('refuses to open with %s', async (_, updateLimits = SMALL, maxEntryBytes, message) => {
    await expect(
      brokerOn({ ...memoryStorage(), updateLimits }, maxEntryBytes ? { maxEntryBytes } : {}),
    ).rejects.toThrow(message);
  });
});

describe('a record', () => {
  it('does not grow with the number of producers that number their sends', async () => {
    const { seen, topic } = await onSmallStorage();
    const send = (i: number) => topic.producer(`producer ${i}`).send(numbered(i, 1), { sequence: 1 });
    for (const i of upTo(250)) await send(i);
    const { largestRecord } = seen;
    for (const i of upTo(500)) await send(i);
    expect([seen.largestRecord, await topic.producer('producer 499').lastSequence()]).toEqual([largestRecord, 1]);
    expect(await drain(await topic.subscribe('s'))).toEqual(upTo(500));
  });

  it('does not grow with the segments that a source has replaced, and keeps those that are not replaced', async () => {
    const clock = new HandClock();
    const copies = (await (await brokerOn(memoryStorage(), { clock })).createTopic('orders')).copyStore();
    const [low, high] = createLayout({ segments: 2, nowMs: 0 }).active.map(({ range }) => range);
    const keyOf = (segmentId: number, cluster = 'west') =>
      producerKey(cluster, { segmentId, createdAtMs: segmentId + 1 });
    const sources = [
      [keyOf(0, 'north'), low] as const,
      ...upTo(140).map((id) => [keyOf(id), id === 0 ? high : low] as const),
    ];
    for (const [key, sourceRange] of sources) {
      await copies.update?.(0, (snapshot) => {
        const window = DedupWindow.restore(snapshot);
        const answer = window.offer(key, {
          position: { ledgerId: 0n, entryId: 0n },
          previous: undefined,
          sourceRange,
          checksum: 1,
        });
        if (answer.type === 'accept') answer.commit();
        return { entries: [], window: window.snapshot() };
      });
    }
    clock.aheadMs = 3_600_000;
    await copies.update?.(0, (window) => ({ entries: [], window }));
    const { producers, sourceRanges, checksums } = (await copies.segment(0))?.window ?? {};
    const kept = [keyOf(0, 'north'), keyOf(0), ...upTo(129).map((i) => keyOf(11 + i))];
    expect([producers, sourceRanges, checksums].map((part) => Object.keys(part ?? {}))).toEqual([kept, kept, kept]);
  });

  it('does not grow with the floors of replaced source segments', async () => {
    const clock = new HandClock();
    const copies = (await (await brokerOn(memoryStorage(), { clock })).createTopic('orders')).copyStore();
    const keys = upTo(140).map((segmentId) => producerKey('west', { segmentId, createdAtMs: segmentId + 1 }));
    const each = <T>(value: T) => Object.fromEntries(keys.map((key) => [key, value]));
    const window = DedupWindow.restore({
      producers: { [keys[139] as string]: '7:1' },
      sourceRanges: each(FULL_RANGE),
      floors: each([{ range: FULL_RANGE, watermark: '7:2' }]),
    });
    await storeIn(copies, 0, [], window.snapshot());
    clock.aheadMs = 3_600_000;
    await storeIn(copies, 0, [], window.snapshot());
    expect(Object.keys((await copies.segment(0))?.window.floors ?? {})).toEqual(keys.slice(11));
  });

  it('keeps only the newest floors if the storage could not take a merge with all of them', async () => {
    const { topic } = await onSmallStorage(2);
    await storeIn(topic.copyStore(), 0, [], {
      producers: Object.fromEntries(upTo(1_000).map((i) => [`p${i}`, '7:1'])),
    });
    const layout = await topic.loadLayout();
    await topic.layoutHost().store.commit(layout.epoch, mergeSegments(layout, 0, 1, { nowMs: Date.now() }));
    const window = DedupWindow.restore((await topic.copyStore().segment(2))?.window);
    expect([window.floors('p0').length, window.floors('p999').length]).toEqual([0, 1]);
  });
});

describe('pruning', () => {
  it.each([false, true])(
    'makes the slower of two consumers of a subscription reject once; with a split: %s',
    async (isSplit) => {
      const topic = await (await brokerOn(memoryStorage())).createTopic('orders');
      const [fast, slow] = [await topic.subscribe('s'), await topic.subscribe('s', { maxEntries: 2 })];
      for (const i of upTo(10)) await topic.producer('app').send(numbered(i, 1));
      await slow.receive();
      if (isSplit) await topic.split(0);
      await drain(fast);
      await topic.prune();
      await expect(drain(slow)).rejects.toThrow(/has pruned 8 entries that this consumer has not received/);
      await topic.producer('app').send(numbered(10, 1));
      expect([await drain(slow), await drain(fast), await drain(await topic.subscribe('new'))]).toEqual([
        [10],
        [10],
        [10],
      ]);
    },
  );

  it('keeps nothing for other clusters in a topic for which `remotesOf` names none', async () => {
    const broker = await brokerOn(memoryStorage(), {
      remotes: ['west'],
      remotesOf: (name) => (name === 'local' ? [] : undefined),
    });
    const kept = async (name: string) => {
      const topic = await broker.createTopic(name);
      await topic.producer('app').send(numbered(0, 1));
      await drain(await topic.subscribe('s'));
      await topic.prune();
      return drain(await topic.subscribe('new'));
    };
    expect([await kept('local'), await kept('orders')]).toEqual([[], [0]]);
  });
});

it('with 600 waiting consumers, each poll is one query, and a write of another process is found by the next one', async () => {
  const { watch: _, ...inner } = memoryStorage();
  const [clock, get] = [new HandClock(), vi.fn(inner.get)];
  const [here, there] = [await brokerOn({ ...inner, get }, { clock }), await brokerOn(inner, { clock })];
  const [received, stop] = [vi.fn(), upTo(600).map(() => new AbortController())];
  for (const [i, { signal }] of stop.entries()) {
    await there.createTopic(`t${i}`);
    (await here.openTopic(`t${i}`).subscribe('s')).receive(signal).then(() => received(i), String);
  }
  const poll = async (times: number) => {
    get.mockClear();
    for (const _ of upTo(times)) await settle().then(() => clock.advance(10));
    await settle();
    return get.mock.calls.length;
  };
  await poll(6);
  expect(await poll(9)).toBe(9);
  for (const i of [0, 300, 599]) await there.openTopic(`t${i}`).producer('app').send(numbered(0, 1));
  await poll(1);
  expect(received).toHaveBeenCalledTimes(3);
  for (const one of stop) one.abort();
});

it.each<[object | null, string]>([
  [{ payload: new Uint8Array(), partitionKey: 7 }, 'messages[0].partitionKey is 7: must be a text'],
  [{ payload: new Uint8Array(), properties: { a: 'b' } }, 'must be a list of pairs of texts'],
  [{ payload: 'text' }, 'messages[0].payload is "text": must be a Uint8Array'],
  [null, 'messages[0] is null: must be an object'],
])('a send of the message %j is refused with the name of the wrong value', async (message, rule) => {
  const topic = await (await brokerOn(memoryStorage())).createTopic('orders');
  const refusal = { code: 'invalidArgument', message: expect.stringContaining(rule) };
  await expect(topic.producer('app').send([message as MessageFields])).rejects.toMatchObject(refusal);
});
