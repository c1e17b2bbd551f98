/** Tests how entries are sent to a simulated broker, for cases that rarely occur with real brokers. */

import { createLayout, type IsthmusError, type Layout, type Segment, type SendResult } from 'isthmus';
import { splitSegment } from 'isthmus/core';
import { describe, expect, it } from 'vitest';
import { batchMessage, encodeBatch, encodeMessage, type OuterFields } from '../../../../src/modules/entry/index.js';
import { type PulsarRemoteOptions, pulsarRemote } from '../../../../src/pulsar/adapter/remote/index.js';
import { RequestError, type TopicRequests } from '../../../../src/pulsar/adapter/topic/requests.js';
import { PinKeeper } from '../../../../src/supervisor/runtime/recovery/pin-keeper.js';
import { chain, sendOf } from '../../../../src/testing/remote-lane.js';
import { HandClock } from '../../../support/hand-clock.js';
import { until } from '../../../support/until.js';
import {
  CLOSED_BY_BROKER,
  DISCONNECTED,
  FakeClient,
  type FakeConsumer,
  type FakeProducer,
  refusal,
} from '../fake-client.js';

const LAYOUT = createLayout({ segments: 2, nowMs: 0 });
const ONE_SEGMENT = createLayout({ segments: 1, nowMs: 0 });

function requestsWith(requests: Partial<TopicRequests>): TopicRequests {
  return {
    identity: async () => undefined,
    hasSubscription: async () => true,
    ensureSubscription: async () => undefined,
    deleteSubscription: async () => undefined,
    backlog: async () => 0,
    ...requests,
  };
}

function stage(options: Partial<PulsarRemoteOptions> = {}, layout: Layout = LAYOUT) {
  const client = new FakeClient();
  const clock = new HandClock();
  const calls: string[] = [];
  const remote = pulsarRemote({
    client,
    clock,
    cluster: 'b',
    sourceCluster: 'a',
    topic: 'topic://t/n/orders',
    layouts: {
      load: async () => layout,
      async *watch() {
        yield layout;
      },
    },
    requests: requestsWith({
      async ensureSubscription(subscription) {
        calls.push(subscription);
      },
      async deleteSubscription(subscription) {
        calls.push(`remove ${subscription}`);
      },
    }),
    ...options,
  });
  return { client, clock, remote, calls };
}

type Staged = ReturnType<typeof stage>;

async function laneOf(made: Staged, sends: number) {
  const results: SendResult[] = [];
  const opened = await made.remote.open({ segmentId: 5, createdAtMs: 0 }, 0, (result) => results.push(result));
  if (opened.type !== 'opened') throw new Error(`${opened.type}: ${opened.reason}`);
  const broker = made.client.producers.at(-1) as FakeProducer;
  for (const step of chain(1, sends)) opened.producer.send(sendOf(...step));
  return {
    ...made,
    results,
    broker,
    producer: opened.producer,
    types: () => results.map(({ type }) => type).join(' '),
  };
}

/** Waits until the callbacks of all resolved promises have run. */
const settled = () => new Promise((resolve) => setImmediate(resolve));

describe('pulsarRemote: opening a producer', () => {
  it.each([
    [refusal(15), 'sealed'],
    [refusal(7), 'throttled'],
    [refusal(8), 'throttled'],
    [refusal(4), 'unauthorized'],
    [refusal(3), 'unauthorized'],
    [refusal(16, "Producer with name 'isthmus.a.5' is already connected to topic"), 'fenced'],
    [refusal(16, 'Topic reached max producers limit'), 'throttled'],
    [refusal(25), 'fenced'],
    [refusal(6), 'unavailable'],
    [refusal(2), 'unavailable'],
    [refusal(11), 'unavailable'],
    [{ type: 'unreachable', reason: 'refused' } as const, 'unavailable'],
  ])('the error %o of the broker becomes the result %s', async (answer, type) => {
    const { client, remote } = stage();
    client.producerAnswers.push(answer);
    expect(await remote.open({ segmentId: 5, createdAtMs: 0 }, 0, () => undefined)).toMatchObject({ type });
  });

  it('if the topic enforces its schema, the producer names the latest one', async () => {
    const made = stage();
    made.client.schema = { name: 'orders', type: 2, data: Uint8Array.of(1), properties: [] };
    made.client.producerAnswers.push(refusal(18));
    expect((await laneOf(made, 0)).broker.options.schema).toBe(made.client.schema);
  });

  it('the pin subscription is created before a producer is opened', async () => {
    const { client, calls, broker } = await laneOf(stage(), 0);
    expect(broker.options).toEqual({
      topic: 'segment://t/n/orders/0000-7fff-0',
      name: 'isthmus.a.5',
      encrypted: true,
      asksForTransactions: true,
      isMovable: true,
    });
    expect(calls).toEqual(['isthmus.pin.a']);
    expect(client.consumers[0]?.options).toEqual({
      topic: 'segment://t/n/orders/0000-7fff-0',
      subscription: 'isthmus.pin.a',
      durable: true,
      startsAtEnd: true,
    });
    expect(client.consumers[0]?.permits).toBe(0);
  });

  it('if the pin cannot be created, no producer stays open, and the next attempt tries again', async () => {
    let isAllowed = false;
    const { remote, client } = stage({
      requests: requestsWith({
        async ensureSubscription() {
          if (!isAllowed) throw new RequestError('unauthorized', 'error 401');
        },
      }),
    });
    expect(await remote.open({ segmentId: 5, createdAtMs: 0 }, 0, () => undefined)).toEqual({
      type: 'unauthorized',
      reason: 'error 401',
    });
    isAllowed = true;
    client.consumers[0]?.events.onClosed(CLOSED_BY_BROKER);
    const full = refusal(5, 'Topic reached max consumers limit');
    client.subscribeAnswers.push(full);
    expect(await remote.open({ segmentId: 5, createdAtMs: 0 }, 0, () => undefined)).toMatchObject({
      type: 'throttled',
    });
    expect(client.producers.map(({ closes }) => closes)).toEqual([1]);
    client.subscribeAnswers.push(refusal(5, 'Exclusive consumer is already connected'));
    expect(await remote.open({ segmentId: 5, createdAtMs: 0 }, 0, () => undefined)).toMatchObject({ type: 'opened' });
  });

  it('a producer opens while the pin is registered on the topic, and is returned only afterwards', async () => {
    const { promise: registered, resolve } = Promise.withResolvers<void>();
    const { remote, client } = stage({ requests: requestsWith({ ensureSubscription: () => registered }) });
    const types: string[] = [];
    const opening = remote
      .open({ segmentId: 5, createdAtMs: 0 }, 0, () => undefined)
      .then(({ type }) => types.push(type));
    await settled();
    expect([client.producers.length, types]).toEqual([1, []]);
    resolve();
    await opening;
    expect(types).toEqual(['opened']);
  });

  it('the pin is registered on the topic only after each active segment has it, so that it never starts at a first entry', async () => {
    const { remote, client, calls } = stage();
    const open = () => remote.open({ segmentId: 5, createdAtMs: 0 }, 1, () => undefined);
    client.subscribeAnswers.push({ type: 'unreachable', reason: 'reset' });
    expect([await open(), calls]).toEqual([{ type: 'unavailable', reason: 'reset' }, []]);
    expect([(await open()).type, calls]).toEqual(['opened', ['isthmus.pin.a']]);
  });

  it('a producer can be opened only on a segment of the layout; for a legacy segment, it uses the partition of the classic topic', async () => {
    const legacy = 'persistent://t/n/orders-partition-0';
    const segments = new Map(
      [...LAYOUT.segments].map(([id, segment]) => [id, { ...segment, legacyTopicName: legacy }]),
    );
    const { remote, client } = stage({}, { ...LAYOUT, segments, active: [...segments.values()] });
    expect(await remote.open({ segmentId: 5, createdAtMs: 0 }, 99, () => undefined)).toMatchObject({
      type: 'unavailable',
    });
    await remote.open({ segmentId: 5, createdAtMs: 0 }, 0, () => undefined);
    expect(client.producers[0]?.options.topic).toBe(legacy);
  });

  it('a producer is opened only after an earlier one has released the same name', async () => {
    const { broker, producer, remote, client } = await laneOf(stage(), 0);
    let giveBack: () => void = () => undefined;
    broker.closing = new Promise((resolve) => {
      giveBack = resolve;
    });
    void producer.close();
    const opening = remote.open({ segmentId: 5, createdAtMs: 0 }, 0, () => undefined);
    await settled();
    expect(client.producers).toHaveLength(1);
    giveBack();
    expect(await opening).toMatchObject({ type: 'opened' });
  });
});

describe('pulsarRemote: sending', () => {
  const entry = (more: Partial<OuterFields>, size = 1) => {
    const outer = { producerName: 'p', sequenceId: 0n, publishTimeMs: 1_000, ...more };
    return { ...sendOf('7:1'), buffers: encodeMessage(new Uint8Array(size), { outer }) };
  };
  const encrypted = { encryptionKeys: [{ key: 'k', value: Uint8Array.of(1) }] };

  it.each([
    ['is larger', entry(encrypted, 2_000)],
    ['has a longer delay', entry({ ...encrypted, deliverAtMs: 9_000 })],
    ['is the first without encryption', entry({})],
  ])(
    'no send follows an entry that %s until the broker has stored it; the next such entry does not wait',
    async (_, one) => {
      const { producer, broker } = await laneOf(stage(), 0);
      for (const send of [entry(encrypted), one, one, entry(encrypted)]) producer.send(send);
      broker.receipt(0);
      expect(broker.sent).toHaveLength(2);
      broker.receipt(1);
      expect(broker.sent).toHaveLength(4);
    },
  );

  it('an entry that is not encrypted is rejected by a topic that requires it, and no later one goes out', async () => {
    const { broker, types } = await laneOf(stage(), 2);
    broker.events.onSendError({ sequenceId: 0n, code: 1, message: 'Messages must be encrypted' });
    expect([types(), broker.sent.length]).toEqual(['rejected ambiguous', 1]);
  });

  it("a producer continues from the broker's last sequence id for its name, and each send carries the entry's message count", async () => {
    const made = stage();
    made.client.lastSequenceId = 41n;
    const { broker, producer } = await laneOf(made, 1);
    const outer = { producerName: 'p', sequenceId: 0n, publishTimeMs: 0 };
    const messages = ['x', 'y', 'z'].map((text) => batchMessage({ payload: Buffer.from(text) }));
    const buffers = encodeBatch(messages, { outer, compression: 'none', codecs: {} });
    producer.send({ ...sendOf('7:2'), buffers });
    broker.receipt(0);
    expect(broker.sent).toEqual([
      { sequenceId: 42n, messages: 1 },
      { sequenceId: 43n, messages: 3 },
    ]);
  });

  it('sends are queued while too many bytes are in flight, and then continue in order', async () => {
    const made = await laneOf(stage(), 1);
    made.broker.receipt(0);
    made.broker.hasRoom = false;
    for (const step of chain(2, 4)) made.producer.send(sendOf(...step));
    expect(made.broker.sent).toHaveLength(2);
    made.broker.makeRoom();
    await settled();
    expect(made.broker.sent).toHaveLength(4);
    for (const place of [1, 2, 3]) made.broker.receipt(place);
    expect(made.types()).toBe('stored stored stored stored');
    expect(made.results[3]).toEqual({ type: 'stored', at: { ledgerId: 9n, entryId: 3n } });
  });

  it('a chunk of the size that the broker allows is sent with its added metadata, and a larger one is refused', async () => {
    const made = stage();
    made.client.largestMessageBytes = 10_000;
    const { producer, types, broker } = await laneOf(made, 0);
    const outer = {
      producerName: 'p',
      sequenceId: 1n,
      publishTimeMs: 1,
      chunk: { uuid: 'p-1', chunkId: 0, numChunks: 2, totalSize: 20_000 },
    };
    const chunkOf = (size: number) => ({ ...sendOf('7:2'), buffers: encodeMessage(new Uint8Array(size), { outer }) });
    for (const size of [10_100, 12_100]) producer.send(chunkOf(size));
    broker.receipt(0);
    expect(types()).toBe('stored tooLarge');
  });

  it('an entry that is larger than maxEntryBytes is refused, and maxEntryBytes is derived from the size limit of the broker', async () => {
    const made = stage();
    expect(made.remote.maxEntryBytes).toBe(5 * 1024 * 1024 - 1024);
    made.client.largestMessageBytes = 10_000;
    const { producer, remote, types, broker } = await laneOf(made, 1);
    expect(remote.maxEntryBytes).toBe(8_976);
    for (const size of [8_000, 9_000, 1]) producer.send(sendOf('7:2', { size }));
    expect(types()).toBe('');
    broker.receipt(0);
    broker.receipt(1);
    expect(types()).toBe('stored stored tooLarge ambiguous');
    expect(broker.sent).toHaveLength(2);
  });

  it.each([
    [9, 'rejected', 'ambiguous'],
    [22, 'rejected', 'ambiguous'],
    [15, 'sealed', 'sealed'],
    [6, 'unavailable', 'unavailable'],
    [4, 'unauthorized', 'unauthorized'],
    [8, 'throttled', 'throttled'],
    [16, 'fenced', 'fenced'],
    [2, 'ambiguous', 'ambiguous'],
    [0, 'ambiguous', 'ambiguous'],
  ])(
    'if the broker answers a send with error %i, its result is %s, and that of later sends is %s',
    async (code, type, following) => {
      const { broker, types, producer } = await laneOf(stage(), 4);
      broker.receipt(0);
      // The broker checks an entry before it stores it, so an error can arrive before the receipts of earlier sends.
      broker.error(2, code);
      expect(types()).toBe('stored');
      producer.send(sendOf('7:5'));
      expect(broker.sent).toHaveLength(4);
      broker.receipt(1);
      await settled();
      expect(types()).toBe(`stored stored ${type} ${following} ${following}`);
      broker.receipt(3);
      producer.send(sendOf('7:6'));
      expect(types()).toBe(`stored stored ${type} ${following} ${following} ${following}`);
    },
  );

  it.each([
    ['an ambiguous error', (broker: FakeProducer) => broker.error(1, 2)],
    ['a close by the broker', (broker: FakeProducer) => broker.events.onClosed(CLOSED_BY_BROKER)],
  ])(
    'after %s, unanswered sends get the result `sealed` if the segment is sealed, and `ambiguous` otherwise',
    async (_, end) => {
      for (const [answer, type] of [
        [refusal(15), 'sealed'],
        [refusal(8), 'ambiguous'],
        [undefined, 'ambiguous'],
      ] as const) {
        const { broker, client, types } = await laneOf(stage(), 3);
        broker.receipt(0);
        client.producerAnswers.push(answer);
        end(broker);
        broker.error(2, 15);
        await settled();
        expect(types()).toBe(`stored ${type} ${type}`);
        const probe = client.producers[1];
        expect(probe?.closes).toBe(answer === undefined ? 1 : undefined);
        expect(probe?.options.name).toBeUndefined();
      }
    },
  );

  it('if the connection is cut, unanswered sends immediately get the result `ambiguous`, and closing the producer sends no command', async () => {
    const { broker, types, producer } = await laneOf(stage(), 2);
    const barrier = producer.barrier();
    broker.events.onClosed(DISCONNECTED);
    expect(types()).toBe('ambiguous ambiguous');
    await expect(barrier).rejects.toThrow('reset');
    await producer.close();
    expect(broker.closes).toBe(0);
  });

  it('if the broker treats a send as a duplicate because of its sequence id, its result is `ambiguous`', async () => {
    const { broker, types } = await laneOf(stage(), 2);
    broker.events.onReceipt({ sequenceId: 0n, at: undefined });
    expect(types()).toBe('ambiguous ambiguous');
  });

  it('a send that times out gets the result `ambiguous`, and the timeout is longer while the broker answers other producers', async () => {
    const { broker, clock, types } = await laneOf(stage({ sendTimeoutMs: 1_000 }), 3);
    const pass = async () => {
      clock.advance(900);
      await settled();
    };
    await pass();
    broker.receipt(0);
    await pass();
    expect(types()).toBe('stored');
    for (let i = 0; i < 3; i++) {
      // Simulate activity of other producers on the same connection, which extends this producer's send timeout.
      broker.inFlightBytes++;
      await pass();
    }
    expect(types()).toBe('stored');
    await pass();
    await pass();
    expect(types()).toBe('stored ambiguous ambiguous');
  });

  it('closing a producer discards the results of its pending sends', async () => {
    const { broker, types, producer } = await laneOf(stage(), 2);
    const barrier = producer.barrier();
    await producer.close();
    broker.receipt(0);
    producer.send(sendOf('7:3'));
    expect(types()).toBe('');
    await expect(barrier).rejects.toThrow('closed');
    await expect(producer.barrier()).rejects.toThrow('closed');
    expect(broker.closes).toBe(1);
  });
});

describe('pulsarRemote: readBack', () => {
  const bytes = encodeMessage(Buffer.from('x'), {
    outer: { producerName: 'p', sequenceId: 0n, publishTimeMs: 0 },
  }).head;
  const at = (entryId: number) => ({ ledgerId: 3n, entryId: BigInt(entryId) });

  function reading(made: Staged, through: ReturnType<typeof at> | 'end', after?: ReturnType<typeof at>) {
    const found: bigint[] = [];
    const stop = new AbortController();
    const done = (async () => {
      for await (const piece of made.remote.readBack(0, { after, through }, stop.signal)) {
        found.push(...piece.map(({ position }) => position.entryId));
      }
    })();
    done.catch(() => undefined);
    const reader = async () => {
      await until(() => made.client.consumers.length > 0);
      await settled();
      return made.client.consumers[0] as FakeConsumer;
    };
    return { found, stop, done, reader };
  }

  it('a read-back up to the position of a marker completes, although the broker never delivers the marker', async () => {
    const made = stage();
    const { found, done, reader } = reading(made, at(7), at(3));
    const consumer = await reader();
    expect(consumer.options).toMatchObject({ durable: false, from: at(3) });
    expect(consumer.options.subscription).toMatch(/^isthmus\.read\.a\./);
    for (const entryId of [3, 4, 5]) consumer.events.onEntry({ ...at(entryId), bytes });
    await until(() => consumer.acks.length > 1);
    expect(consumer.acks).toEqual([at(3), at(5)]);
    consumer.standAt(3n, 7n);
    made.clock.advance(10_000);
    await done;
    expect(found).toEqual([4n, 5n]);
    expect(consumer.closes).toBe(1);
  });

  it('a read-back of an empty range returns no entries, and a read-back to the end of an active segment fails', async () => {
    const made = stage();
    await reading(made, at(3), at(3)).done;
    await expect(reading(made, 'end').done).rejects.toThrow('not sealed');
    expect(made.client.consumers).toHaveLength(0);
  });

  it('a stalled read-back calls `onWaiting` periodically, and ends when its signal aborts', async () => {
    const waits: number[] = [];
    const made = stage({ onWaiting: ({ segmentId, waitedMs }) => waits.push(segmentId, waitedMs) });
    const { done, reader, stop } = reading(made, at(7));
    const consumer = await reader();
    for (let i = 0; i < 14; i++) {
      await until(() => made.clock.awaited.length > 0);
      made.clock.advance(1_000);
      await settled();
    }
    await until(() => waits.length > 2);
    expect(waits.slice(0, 4)).toEqual([0, 5_000, 0, 10_000]);
    stop.abort();
    await expect(done).rejects.toThrow();
    expect(consumer.closes).toBe(1);
  });

  it("a read-back fails with the broker's error if it cannot start or continue", async () => {
    const made = stage();
    made.client.subscribeAnswers.push(refusal(5, 'Topic reached max consumers limit'));
    await expect(reading(made, at(7)).done).rejects.toThrow('max consumers limit');
    const { done, reader } = reading(made, at(7));
    (await reader()).events.onClosed(CLOSED_BY_BROKER);
    await expect(done).rejects.toThrow('closed by the broker');
  });
});

describe('pulsarRemote: pin', () => {
  const at = (entryId: number) => ({ ledgerId: 3n, entryId: BigInt(entryId) });

  it('the pin has the position that the broker reports, never moves back, and has none where that report is ambiguous', async () => {
    const { remote, client } = stage();
    expect(await remote.pin.position(0)).toBeUndefined();
    const [consumer] = client.consumers as [FakeConsumer];
    consumer.standAt(3n, -1n);
    expect(await remote.pin.position(0)).toBeUndefined();
    await remote.pin.move(0, at(8));
    consumer.standAt(3n, 8n);
    await remote.pin.move(0, at(7));
    expect([consumer.acks, await remote.pin.position(0)]).toEqual([[at(8)], at(8)]);
    consumer.standAt(4n, -1n);
    expect(await remote.pin.position(0)).toBeUndefined();
  });

  it('a pin at the start of a later ledger is not moved back, which the broker would refuse', async () => {
    const { remote, client } = stage({}, ONE_SEGMENT);
    await remote.pin.position(0);
    client.consumers[0]?.standAt(4n, -1n);
    for (const ledgerId of [3n, 4n]) await remote.pin.move(0, { ledgerId, entryId: 2n });
    expect(client.consumers[0]?.acks).toEqual([{ ledgerId: 4n, entryId: 2n }]);
  });

  it('while another process is connected to the pin, the goal of the keeper waits, and is reached once after that process has ended', async () => {
    const { remote, client, clock } = stage({}, ONE_SEGMENT);
    client.subscribeAnswers.push(...Array(3).fill(refusal(5, 'Exclusive consumer is already connected')));
    const record = { session: 1, drained: false, skipped: [], checkpoints: new Map([[0, at(8)]]) };
    const load = async () => new Map([[0, record]]);
    const keeper = new PinKeeper(remote.pin, { load, write: async () => ({ type: 'written' }) });
    const state = () => keeper.move(ONE_SEGMENT, { cluster: 'b', ...ONE_SEGMENT }, new AbortController().signal);
    expect(await remote.pin.position(0)).toBeUndefined();
    await state();
    clock.advance(30_000);
    await until(() => client.consumers.length === 1);
    await state();
    await state();
    expect(client.consumers[0]?.acks).toEqual([at(8)]);
  });

  it('the consumer of the pin is opened again after each failure until the segment is deleted', async () => {
    const { remote, client, clock } = stage({}, ONE_SEGMENT);
    await remote.pin.position(0);
    client.consumers[0]?.events.onClosed(CLOSED_BY_BROKER);
    clock.advance(1_000);
    await until(() => client.consumers.length === 2);
    client.subscribeAnswers.push(refusal(11));
    client.consumers[1]?.events.onClosed(CLOSED_BY_BROKER);
    clock.advance(1_000);
    await settled();
    expect(clock.awaited).toEqual([]);
    await expect(remote.pin.position(0)).resolves.toBeUndefined();
    await remote.close();
    expect(client.consumers[2]?.closes).toBe(1);
    await expect(remote.pin.position(0)).rejects.toThrow('the remote is closed');
  });

  it('the pin is added to segments that were sealed before it existed, even if the first read of the layout fails', async () => {
    const layout = splitSegment(LAYOUT, 0, { nowMs: 2 });
    let reads = 0;
    const load = async () => {
      if (++reads === 2) throw new Error('no layout');
      return layout;
    };
    const { remote, client } = stage({ layouts: { load, watch: async function* () {} } });
    const open = () => remote.open({ segmentId: 5, createdAtMs: 0 }, 1, () => undefined);
    expect(await open()).toEqual({ type: 'unavailable', reason: 'no layout' });
    await open();
    expect(client.consumers.map(({ options }) => options.topic)).toContain('segment://t/n/orders/0000-7fff-0');
  });

  it('on a sealed segment, the consumer of the pin is closed when all entries are acknowledged, so that the segment can be deleted', async () => {
    const [first, second] = LAYOUT.active as [Segment, Segment];
    const sealed: Segment = { ...first, state: 'sealed' };
    const layout = {
      ...LAYOUT,
      active: [second],
      segments: new Map([sealed, second].map((one) => [one.segmentId, one])),
    };
    const { remote, client } = stage({}, layout);
    await remote.pin.position(0);
    await remote.pin.position(1);
    // The first consumer has found the sealed segment empty, and is closed.
    const [, onActive, onSealed] = client.consumers as [FakeConsumer, FakeConsumer, FakeConsumer];
    for (const consumer of [onSealed, onActive]) consumer.answer = { type: 'answered', last: at(8), markDelete: at(7) };
    await remote.pin.move(0, at(7));
    expect(onSealed.closes).toBe(0);
    for (const consumer of [onSealed, onActive]) consumer.answer = { type: 'answered', last: at(8), markDelete: at(8) };
    await remote.pin.move(0, at(8));
    expect([onSealed.closes, onActive.closes]).toEqual([1, 0]);
  });

  it('after the topic was deleted and created again, no producer is opened, and the pin is not moved to positions of the deleted topic', async () => {
    let layout = ONE_SEGMENT;
    const load = async () => layout;
    const watch = async function* () {
      yield layout;
    };
    const { remote, client } = stage({ layouts: { load, watch } });
    for await (const _ of remote.layouts(new AbortController().signal)) break;
    await remote.pin.move(0, at(1));
    layout = createLayout({ segments: 1, nowMs: 9 });
    expect((await remote.open({ segmentId: 0, createdAtMs: 0 }, 0, () => undefined)).type).toBe('unavailable');
    client.consumers[0]?.events.onClosed(CLOSED_BY_BROKER);
    await expect(remote.pin.move(0, at(8))).rejects.toThrow('the topic was deleted and created again');
    expect(client.consumers.flatMap(({ acks }) => acks)).toEqual([at(1)]);
    expect(client.consumers[1]?.closes).toBe(1);
  });

  it('the pin is released once, only without producers, and the next producer creates it again', async () => {
    const { remote, client, calls, producer } = await laneOf(stage({}, ONE_SEGMENT), 0);
    const release = (isUnused = async () => true) => remote.pin.release?.(isUnused);
    expect(await release()).toBe(false);
    await producer.close();
    expect(await release(async () => false)).toBe(false);
    const sendsMeanwhile = async () => {
      await (await laneOf({ ...stage(), remote, client }, 0)).producer.close();
      return true;
    };
    expect(await release(sendsMeanwhile)).toBe(false);
    expect([await release(), await release(), client.consumers[0]?.closes]).toEqual([true, true, 1]);
    await remote.open({ segmentId: 5, createdAtMs: 0 }, 0, () => undefined);
    expect(calls).toEqual(['isthmus.pin.a', 'remove isthmus.pin.a', 'isthmus.pin.a']);
  });

  it('a released pin that has come back is deleted again after five minutes', async () => {
    const { remote, calls, clock } = stage({}, ONE_SEGMENT);
    const release = () => remote.pin.release?.(async () => true);
    await remote.pin.position(0);
    await release();
    clock.advance(300_000);
    let isAsked = false;
    await remote.pin.release?.(async () => {
      isAsked = true;
      return true;
    });
    expect([isAsked, calls]).toEqual([true, ['isthmus.pin.a', 'remove isthmus.pin.a', 'remove isthmus.pin.a']]);
  });

  it('the first producer registers the pin again, which this process has only moved while another one sent', async () => {
    const made = stage({}, ONE_SEGMENT);
    await made.remote.pin.move(0, at(1));
    await laneOf(made, 0);
    expect(made.calls).toEqual(['isthmus.pin.a', 'isthmus.pin.a']);
  });

  it.for([
    [1_000, 1],
    [11_000, 2],
  ] as const)('after %i ms without a producer, the pin has been registered %i times', async ([pauseMs, times]) => {
    const made = stage({}, ONE_SEGMENT);
    await (await laneOf(made, 0)).producer.close();
    made.clock.advance(pauseMs);
    await laneOf(made, 0);
    expect(made.calls).toHaveLength(times);
  });

  it('a move some seconds after a producer was opened creates the pin again, which another process may have released', async () => {
    const { remote, calls, clock } = await laneOf(stage(), 0);
    clock.advance(10_000);
    for (const entryId of [1, 2]) await remote.pin.move(0, at(entryId));
    expect(calls).toEqual(['isthmus.pin.a', 'isthmus.pin.a']);
  });

  it('a segment on which consumers may not create the pin is used without it', async () => {
    const { remote, client } = stage({}, ONE_SEGMENT);
    client.subscribeAnswers.push(...Array(3).fill(refusal(12)));
    expect(await remote.pin.position(0)).toBeUndefined();
    await expect(remote.pin.move(0, at(1))).resolves.toBeUndefined();
  });

  it('the pin is deleted after its consumers were closed, and is not created again', async () => {
    const { remote, client, calls } = stage();
    await remote.pin.position(0);
    await remote.pin.remove();
    expect(client.consumers[0]?.closes).toBe(1);
    expect(calls).toEqual(['isthmus.pin.a', 'remove isthmus.pin.a']);
    await expect(remote.pin.position(0)).rejects.toThrow('the remote is closed');
  });
});

it('the destination for a replicator cannot be created with invalid options', () => {
  for (const wrong of [
    { topic: 'orders' },
    { pinSubscription: 'pulsar.repl.x' },
    { readSubscription: '' },
    { sendTimeoutMs: 0.5 },
  ]) {
    expect(() => stage(wrong)).toThrow(
      expect.objectContaining({ code: 'invalidArgument' } satisfies Partial<IsthmusError>),
    );
  }
});

it('a released pin is deleted again after a lost connection, because a restore can bring it back', async () => {
  const { remote, calls, client } = stage({}, ONE_SEGMENT);
  for (const lost of [0, 0, 1]) {
    Object.assign(client, { lostConnections: () => lost });
    await remote.pin.release?.(async () => true);
  }
  expect(calls).toEqual(['remove isthmus.pin.a', 'remove isthmus.pin.a']);
});

it('a Pulsar remote numbers its schemas itself, so that a replicator without a translator holds their entries', () => {
  expect(stage().remote.numbersSchemas).toBe(true);
});
