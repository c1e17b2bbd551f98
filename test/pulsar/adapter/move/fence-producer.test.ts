import { expect, it } from 'vitest';
import { createPulsarClient } from '../../../../src/pulsar/adapter/index.js';
import { FenceProducers, tryToProduce } from '../../../../src/pulsar/adapter/move/fence-producer.js';
import { SERVER_ERROR } from '../../../../src/pulsar/adapter/protocol/index.js';
import { readEntry, writeEntry } from '../../../world/broker/entries.js';
import { ACCESS, type Producer } from '../../../world/broker/producers.js';
import type { Topic } from '../../../world/broker/topic.js';
import { ADDRESSES, onModel } from '../../../world/on-model.js';

const TOPIC = 'persistent://shop/eu/orders';
const ignore = () => undefined;
const pass = () => new Promise((resolve) => setTimeout(resolve, 1_000));

/** A producer that has a write in flight until a send fails. */
function addBusy({ producers }: Topic, name: string): void {
  const outer = { producerName: name, sequenceId: 0, publishedAtMs: 0 };
  const content = readEntry(writeEntry(outer, [{ key: 'k', payload: 'x' }], false));
  const producer: Producer = {
    ...{ name, access: ACCESS.shared, epoch: undefined, onReady: ignore, onWaiting: ignore },
    ...{ onSendError: ignore, onClosed: ignore, onReceipt: (id) => producers.send(producer, id + 1n, content) },
  };
  producers.add(producer);
  producers.send(producer, 0n, content);
}

interface Scene {
  readonly topic: Topic;
  readonly fence: FenceProducers;
  readonly losses: unknown[];
  listed(): string[];
  /** The code with which the broker refuses an ordinary producer. */
  refusal(): Promise<number | undefined>;
}

function withBusy(count: number, script: (scene: Scene) => Promise<void>): Promise<void> {
  return onModel(async (broker) => {
    const topic = broker.createTopic(TOPIC);
    for (let i = 0; i < count; i++) addBusy(topic, `app ${i}`);
    const client = createPulsarClient({ serviceUrls: [ADDRESSES.serviceUrl] });
    const place = { client, topic: TOPIC, subscriptionPrefix: 'isthmus' };
    const losses: unknown[] = [];
    const fence = new FenceProducers(place, () => losses.push('lost'));
    const listed = () => topic.producers.all.map(({ name }) => name);
    const refusal = () => tryToProduce(place).then((one) => (one?.type === 'refused' ? one.code : undefined));
    await script({ topic, fence, losses, listed, refusal });
    await fence.close();
    expect(listed().filter((name) => name.startsWith('isthmus'))).toEqual([]);
    await client.close();
  });
}

it.each([0, 2, 40])('a fence against %i busy producers holds, and ends as a single producer', (count) =>
  withBusy(count, async ({ fence, losses, listed, refusal }) => {
    await fence.open(Promise.resolve(count));
    await pass();
    expect([await refusal(), listed().length]).toEqual([SERVER_ERROR.producerBusy, count + 1]);
    const guarded = listed();
    await fence.check(listed(), false);
    expect(listed()).toEqual(guarded);
    for (const _ of [1, 2]) await fence.check(listed(), true);
    expect([await refusal(), listed().length, losses]).toEqual([SERVER_ERROR.producerBusy, 1, []]);
    await fence.close();
    expect(await refusal()).toBeUndefined();
  }),
);

it('a fence with too few waiters is set again when a producer has got in', () =>
  withBusy(10, async ({ topic, fence, listed, refusal }) => {
    await fence.open(Promise.resolve(0));
    await pass();
    addBusy(topic, 'returned');
    expect(listed()).toContain('returned');
    await fence.check(listed(), false);
    await pass();
    expect([await refusal(), listed().includes('returned')]).toEqual([SERVER_ERROR.producerBusy, false]);
  }));

it('a fence keeps holding if a limit of producers refuses its replacement', () =>
  withBusy(2, async ({ topic, fence, listed }) => {
    await fence.open(Promise.resolve(2));
    await pass();
    topic.broker.disk.namespaces.set('shop/eu', { maxProducersPerTopic: 3 });
    await fence.check(listed(), true);
    expect([topic.producers.isLocked, listed().length]).toEqual([true, 3]);
  }));

it('a topic that is terminated under a settled fence refuses producers as terminated', () =>
  withBusy(2, async ({ topic, fence, losses, listed, refusal }) => {
    await fence.open(Promise.resolve(2));
    await pass();
    await fence.check(listed(), true);
    topic.terminate();
    await pass();
    await fence.close();
    await fence.open(Promise.resolve(0));
    expect([losses, fence.isOpen, await refusal()]).toEqual([['lost'], false, SERVER_ERROR.topicTerminated]);
  }));
