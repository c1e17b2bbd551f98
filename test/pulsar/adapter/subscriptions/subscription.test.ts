/** Tests how isthmus takes over a subscription that applications use. Each test chooses the statistics. */
import { expect, it } from 'vitest';
import { writeEntry } from '../../../../src/modules/entry/index.js';
import { createLayout, splitSegment } from '../../../../src/modules/layout/index.js';
import type { AdminFailure } from '../../../../src/pulsar/adapter/admin/index.js';
import { lockSubscription, PulsarAdmin } from '../../../../src/pulsar/adapter/index.js';
import { segmentTopic } from '../../../../src/pulsar/adapter/topic/segment-topics.js';
import { joinBuffers } from '../../../../src/supervisor/core/index.js';
import type { LockedSubscription } from '../../../../src/supervisor/ports/index.js';
import { until } from '../../../support/until.js';
import { fromMessageId } from '../../../world/broker/position.js';
import { ModelBroker } from '../model-broker.js';

const TOPIC = 'public/default/x';
const entryOf = (messages: number) =>
  joinBuffers(
    writeEntry(Array(messages).fill({ payload: new Uint8Array(1) }), { producerName: 'app', publishTimeMs: 0 }),
  );

/** A topic with one segment. */
class Topic {
  readonly broker = new ModelBroker();
  layout = createLayout({ segments: 1, nowMs: 0 });
  readonly backlogs = new Map<number, number>();
  /** Segments whose statistics the broker cannot read. */
  unavailable: readonly number[] = [];
  /** The answer to a question about transactions. */
  transactions: AdminFailure = {
    type: 'unavailable',
    reason: 'not configured with transactionCoordinatorEnabled=true',
  };

  lock(): Promise<LockedSubscription> {
    for (const segmentId of this.layout.segments.keys()) this.subscription(segmentId);
    const admin: Partial<PulsarAdmin> = {
      scalableLayout: async () => ({ type: 'ok', value: this.layout }),
      layout: PulsarAdmin.prototype.layout,
      read: async () => this.transactions,
      subscriptions: async () => {
        const { backlogs, unavailable } = this;
        const orders = { type: 'STREAM', backlogs: new Map(backlogs), consumers: 0, uncovered: [], unavailable };
        return { type: 'ok', value: new Map([['orders', orders]]) };
      },
    };
    const options = { client: this.broker.client(), admin: admin as PulsarAdmin, cluster: 'a' };
    return lockSubscription({ ...options, topic: TOPIC, subscription: 'orders' });
  }

  split(): void {
    this.layout = splitSegment(this.layout, 0, { nowMs: 1 });
    for (const { segmentId } of this.layout.active) this.subscription(segmentId);
  }

  /** Waits until the segment's consumer has flow permits, and then until it was sent `count` new entries. */
  async deliver(segmentId: number, count: number): Promise<void> {
    const { consumers } = this.subscription(segmentId);
    await until(() => [...consumers].some(({ permits }) => permits > 0));
    for (let i = 0; i < count; i++) this.broker.append(this.name(segmentId), entryOf(1));
    await new Promise(setImmediate);
  }

  /** Closes the consumer of a segment, and removes the segment from the topic's statistics. */
  close(segmentId: number): void {
    this.subscription(segmentId).closeConsumers();
    this.backlogs.delete(segmentId);
  }

  name(segmentId: number): string {
    return segmentTopic(TOPIC, this.layout.segments.get(segmentId) ?? expect.unreachable());
  }

  /** Creates the segment and its subscription if necessary. */
  subscription(segmentId: number) {
    const subscription = this.broker.model.createTopic(this.name(segmentId)).subscribe('orders', 'earliest');
    return typeof subscription === 'string' ? expect.unreachable() : subscription;
  }
}

/** Consumes the subscription's backlog, and returns the number of delivered entries per segment. */
async function read(locked: LockedSubscription): Promise<ReadonlyMap<number, number>> {
  const counts = new Map<number, number>();
  await locked.read((segmentId) => counts.set(segmentId, (counts.get(segmentId) ?? 0) + 1));
  return counts;
}

it('reading a subscription fails if the broker unloads a segment before it has delivered all entries', async () => {
  const topic = new Topic();
  topic.backlogs.set(0, 3);
  const reading = read(await topic.lock());
  const outcome = expect(reading).rejects.toThrow('a, segment 0: ');
  await topic.deliver(0, 2);
  topic.close(0);
  topic.unavailable = [0];
  await outcome;
});

it('a subscription cannot be taken over while the broker does not know the backlog of a segment', async () => {
  const topic = new Topic();
  topic.split();
  topic.backlogs.set(1, 0).set(2, 0);
  topic.unavailable = [0];
  await expect(read(await topic.lock())).rejects.toThrow('a, segment 0: ');
});

it('reading a subscription succeeds if the broker deletes a segment whose entries are all acknowledged', async () => {
  const topic = new Topic();
  topic.split();
  topic.backlogs.set(0, 0).set(1, 1).set(2, 0);
  const reading = read(await topic.lock());
  await topic.deliver(1, 0);
  topic.close(0);
  const segments = new Map([...topic.layout.segments].filter(([segmentId]) => segmentId !== 0));
  topic.layout = { ...topic.layout, segments };
  await topic.deliver(1, 1);
  expect(await reading).toEqual(new Map([[1, 1]]));
});

it('reading a subscription terminates even if producers keep writing to old and new segments faster than the broker delivers', async () => {
  const topic = new Topic();
  topic.backlogs.set(0, 3);
  const reading = read(await topic.lock());
  await topic.deliver(0, 2);
  topic.split();
  topic.backlogs.set(0, 1_000).set(1, 1_000).set(2, 1_000);
  await topic.deliver(0, 1);
  expect(await reading).toEqual(new Map([[0, 3]]));
});

it.each([
  ['without', undefined, [4n]],
  ['with', { type: 'notFound', reason: 'Topic not found' }, undefined],
] as const)(
  'on a broker %s transactions, a partly acknowledged batch of a segment keeps its bitmap only if that is proven',
  async (_, answer, bitmap) => {
    const topic = new Topic();
    topic.transactions = answer ?? topic.transactions;
    topic.backlogs.set(0, 1);
    const subscription = topic.subscription(0);
    subscription.acknowledge(fromMessageId(topic.broker.append(topic.name(0), entryOf(3))), 'app', 4n);
    const bitmaps: unknown[] = [];
    await (await topic.lock()).read((_, { ackSet }) => bitmaps.push(ackSet));
    expect(bitmaps).toEqual([bitmap]);
  },
);

it('reading a subscription fails if the broker begins again, as it does when a transaction is aborted', async () => {
  const topic = new Topic();
  topic.backlogs.set(0, 3);
  const outcome = expect(read(await topic.lock())).rejects.toThrow('a transaction was aborted');
  await topic.deliver(0, 2);
  // A subscription reads from its cursor again when it gets its first consumer.
  const subscription = topic.subscription(0);
  const [consumer = expect.unreachable()] = subscription.consumers;
  subscription.remove(consumer);
  subscription.add(consumer, 'Exclusive');
  subscription.deliverSoon();
  await outcome;
});
