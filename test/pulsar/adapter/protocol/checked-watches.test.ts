/** Tests that watches recover from updates that a broker never sends. */
import { expect, it } from 'vitest';
import type { Closed, LayoutUpdate, TopicsUpdate } from '../../../../src/pulsar/adapter/protocol/index.js';
import { HandClock } from '../../../support/hand-clock.js';
import { until } from '../../../support/until.js';
import { clientOf, nothing, scriptedBroker } from './scripted-broker.js';

const SEGMENT = 'segment://t/n/x/0000-ffff-0';
const FIRST = { segmentId: 0n, hashStart: 0, hashEnd: 0xffff, state: 0, createdAtEpoch: 0n, createdAtMs: 1n };

/** Opens a watch on a broker that answers new watches with `cluster`, and pushes nothing. */
async function silentLayout() {
  const cluster = { epoch: 0n, isDeleted: false };
  const broker = await scriptedBroker({
    layoutLookup: ({ sessionId }) => ({
      layoutUpdate: cluster.isDeleted
        ? { sessionId, error: 11, message: 'not found' }
        : { sessionId, dag: { epoch: cluster.epoch, segments: [FIRST] } },
    }),
    producer: ({ requestId }) => ({ error: { requestId, error: 15, message: 'terminated' } }),
    subscribe: ({ requestId, consumerId }) => [{ success: { requestId } }, { reachedEndOfTopic: { consumerId } }],
  });
  const clock = new HandClock();
  const client = clientOf(broker.url, { clock, keepAliveMs: 30_000 });
  const epochs: number[] = [];
  const closed: Closed[] = [];
  const result = await client.openLayoutSession('topic://t/n/x', {
    onUpdate: ({ epoch }: LayoutUpdate) => epochs.push(epoch),
    onClosed: (end) => closed.push(end),
  });
  /** Waits until a check is due after exactly this time, and lets the time pass. */
  const checkAfter = async (ms: number) => {
    await until(() => clock.awaited.includes(clock.now() + ms));
    clock.advance(ms);
  };
  return { cluster, broker, clock, client, epochs, closed, result, checkAfter };
}

it('a layout that the broker has not pushed arrives with the next check, and an unchanged one does not', async () => {
  const { cluster, broker, epochs, checkAfter } = await silentLayout();
  await checkAfter(15_000);
  await until(() => broker.of('layoutClose').length === 1);
  cluster.epoch = 1n;
  await checkAfter(15_000);
  await until(() => broker.of('layoutClose').length === 2);
  expect(epochs).toEqual([1]);
});

it.each(['producer', 'consumer'])(
  'if a %s finds that an active segment has ended, the layout is checked after 1 s, and then with a backoff',
  async (finder) => {
    const { cluster, broker, client, epochs, checkAfter } = await silentLayout();
    const events = { onReceipt: nothing, onSendError: nothing, onEntry: nothing, onClosed: nothing };
    if (finder === 'producer') await client.openProducer({ topic: SEGMENT }, events);
    else await client.subscribe({ topic: SEGMENT, subscription: 's', durable: true }, events);
    await checkAfter(1_000);
    await until(() => broker.of('layoutClose').length === 1);
    cluster.epoch = 1n;
    await checkAfter(2_000);
    await until(() => epochs.length === 1);
  },
);

it('the end of a segment of another topic, or of one that is not active, causes no early check', async () => {
  const { client, clock } = await silentLayout();
  for (const topic of ['segment://t/n/x2/0000-ffff-0', 'segment://t/n/x/0000-ffff-10']) {
    await client.openProducer({ topic }, { onReceipt: nothing, onSendError: nothing, onClosed: nothing });
  }
  expect(Math.min(...clock.awaited)).toBe(clock.now() + 15_000);
});

it('a watch ends if a check finds that its topic was deleted', async () => {
  const { cluster, closed, checkAfter } = await silentLayout();
  cluster.isDeleted = true;
  await checkAfter(15_000);
  await until(() => closed.length === 1);
  expect(closed).toEqual([{ type: 'refused', code: 11, message: 'not found' }]);
});

it('a closed watch is not checked', async () => {
  const { result, clock } = await silentLayout();
  if (result.type === 'opened') result.session.close();
  expect(clock.awaited).not.toContain(clock.now() + 15_000);
});

it('a thousand watches are each checked after 100 s, so that a cluster gets ten checks a second', async () => {
  const { client, clock } = await silentLayout();
  const events = { onUpdate: nothing, onClosed: nothing };
  await Promise.all(Array.from({ length: 999 }, (_, i) => client.openLayoutSession(`topic://t/n/${i}`, events)));
  expect(Math.max(...clock.awaited)).toBe(clock.now() + 100_000);
});

it('a topic whose creation the broker has not pushed arrives with the next check of its namespace', async () => {
  const topics = ['topic://t/n/b'];
  const broker = await scriptedBroker({
    watchTopics: ({ watchId }) => ({ watchTopicsUpdate: { watchId, snapshot: { topics } } }),
  });
  const clock = new HandClock();
  const updates: TopicsUpdate[] = [];
  const client = clientOf(broker.url, { clock, keepAliveMs: 30_000 });
  await client.watchTopics('t/n', { onUpdate: (update) => updates.push(update), onClosed: nothing });
  topics.push('topic://t/n/a');
  clock.advance(15_000);
  await until(() => updates.length === 1);
  expect(updates).toEqual([{ type: 'snapshot', topics }]);
});
