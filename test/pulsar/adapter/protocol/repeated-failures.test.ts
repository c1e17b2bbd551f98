/** Tests a close that overtakes an answer, and the replacement of consumers, producers and connections that keep failing. */
import { describe, expect, it } from 'vitest';
import { clientConditions } from '../../../../src/pulsar/adapter/connection/index.js';
import type { Command } from '../../../../src/pulsar/adapter/protocol/commands.js';
import type { Closed, PulsarClient } from '../../../../src/pulsar/adapter/protocol/index.js';
import { HandClock } from '../../../support/hand-clock.js';
import { until } from '../../../support/until.js';
import { clientOf, lookedUp, nothing, scriptedBroker } from './scripted-broker.js';

const TOPIC = 'segment://t/n/x/0000-ffff-0';
const TIMEOUT_MS = 100;
const POSITION = { ledgerId: 1n, entryId: 0n };
const ENTRY = { head: Uint8Array.of(1), payload: Uint8Array.of(2) };
const ignore = () => undefined;

function subscribe(client: PulsarClient, subscription = 's', closed: Closed[] = []) {
  const events = { onEntry: ignore, onClosed: (one: Closed) => closed.push(one) };
  return client.subscribe({ topic: TOPIC, subscription, durable: true }, events);
}

async function consumerOf(client: PulsarClient, subscription = 's') {
  const closed: Closed[] = [];
  const result = await subscribe(client, subscription, closed);
  if (result.type !== 'subscribed') throw new Error(`not subscribed: ${result.type}`);
  await new Promise(setImmediate);
  return { consumer: result.consumer, closed };
}

const openProducer = (client: PulsarClient) =>
  client.openProducer({ topic: TOPIC, name: 'p' }, { onReceipt: ignore, onSendError: ignore, onClosed: ignore });

async function stage(script: Parameters<typeof scriptedBroker>[0]) {
  const [broker, clock] = [await scriptedBroker(script), new HandClock()];
  const client = clientOf(broker.url, { clock, requestTimeoutMs: TIMEOUT_MS, connectionsPerBroker: 1 });
  /** Makes a call, and lets it time out once the broker has got its command. */
  const timedOut = async <T>(name: Parameters<typeof broker.of>[0], call: () => Promise<T>): Promise<T> => {
    const before = broker.of(name).length;
    const result = call();
    await until(() => broker.of(name).length > before);
    clock.advance(TIMEOUT_MS);
    return result;
  };
  /** The number of commands of one kind on each connection that has had one. */
  const spread = (name: Parameters<typeof broker.of>[0]) =>
    broker.peers.map((peer) => peer.of(name).length).filter((count) => count > 0);
  return { broker, clock, client, timedOut, spread };
}

describe('a close that overtakes the answer', () => {
  it('a consumer that the broker closes while it opens is given up, and the caller gets a new one', async () => {
    const dead: bigint[] = [];
    const broker = await scriptedBroker({
      subscribe: ({ requestId, consumerId }): Command[] => {
        const success = { success: { requestId } };
        return dead.push(consumerId) === 1 ? [{ closeConsumer: { consumerId, requestId: 0n } }, success] : [success];
      },
    });
    const { consumer, closed } = await consumerOf(clientOf(broker.url));
    consumer.flow(1);
    await until(() => broker.of('flow').length === 1);
    expect(dead).toHaveLength(2);
    expect([broker.of('flow')[0]?.consumerId, closed]).toEqual([dead[1], []]);
  });

  it('a producer that the broker closes while it opens is given up, and the caller gets a new one', async () => {
    const dead: bigint[] = [];
    const broker = await scriptedBroker({
      producer: ({ requestId, producerId }): Command[] => {
        const success = { producerSuccess: { requestId, producerName: 'p' } };
        return dead.push(producerId) === 1 ? [{ closeProducer: { producerId, requestId: 0n } }, success] : [success];
      },
    });
    const opened = await openProducer(clientOf(broker.url));
    if (opened.type === 'opened') opened.producer.send(0n, 1, ENTRY);
    await until(() => broker.of('send').length === 1);
    expect(dead).toHaveLength(2);
    expect(broker.of('send')[0]?.producerId).toBe(dead[1]);
  });
});

describe('requests that fail again and again', () => {
  it('a consumer that the broker no longer knows is closed after its second refused request', async () => {
    const { broker, client, spread } = await stage({
      getLastMessageId: ({ requestId }) => ({ error: { requestId, error: 1, message: 'Consumer not found' } }),
    });
    const { consumer, closed } = await consumerOf(client);
    await consumer.lastMessageId();
    expect(closed).toEqual([]);
    await consumer.lastMessageId();
    expect(closed).toMatchObject([{ type: 'disconnected', reason: expect.stringContaining('Consumer not found') }]);
    await until(() => broker.of('closeConsumer').length === 1);

    for (let i = 0; i < 5; i++) await (await consumerOf(client)).consumer.lastMessageId();
    expect([spread('subscribe'), client.stuckTopics?.()], 'quick refusals keep the connection').toEqual([[6], []]);
  });

  it('a consumer whose acknowledgements get no answer is closed, although its other requests are answered', async () => {
    const { client, timedOut } = await stage({
      getLastMessageId: ({ requestId }) => ({ lastMessageId: { requestId, lastMessageId: POSITION } }),
    });
    const { consumer, closed } = await consumerOf(client);
    await timedOut('ack', () => consumer.ackAnswered('cumulative', [POSITION]));
    expect(await consumer.lastMessageId()).toMatchObject({ type: 'answered' });
    await timedOut('ack', () => consumer.ackAnswered('cumulative', [POSITION]));
    expect(closed).toHaveLength(1);
  });

  it('a consumer stays open after failures with an answer between them, and after requests that fail together', async () => {
    let answers = false;
    const { client, timedOut } = await stage({
      ack: ({ requestId = 0n, consumerId }) => (answers ? { ackResponse: { requestId, consumerId } } : undefined),
    });
    const { consumer, closed } = await consumerOf(client);
    const ack = () => consumer.ackAnswered('cumulative', [POSITION]);
    await timedOut('ack', ack);
    answers = true;
    expect(await ack()).toEqual({ type: 'answered' });
    answers = false;
    await timedOut('ack', () => Promise.all([ack(), ack(), ack()]));
    expect(closed).toEqual([]);
  });

  it('a subscription without an answer gets a new connection once, is then reported, and disturbs no other consumer', async () => {
    let isBlocked = true;
    const { broker, client, timedOut, spread } = await stage({
      subscribe: ({ requestId, subscription }) =>
        isBlocked && subscription === 's' ? undefined : { success: { requestId } },
    });
    const other = await consumerOf(client, 'other');
    const attempt = async () => {
      const result = await timedOut('subscribe', () => subscribe(client));
      // The answer to this request comes after the answer to the close of the failed consumer.
      await (await consumerOf(client, 'probe')).consumer.close();
      return result;
    };
    for (let i = 0; i < 3; i++)
      expect(await attempt()).toEqual({ type: 'unreachable', reason: 'no answer within 100 ms' });
    expect(client.stuckTopics?.()).toEqual([]);

    const reason = `the opening of subscription s on ${TOPIC} keeps failing, also on a new connection: no answer within 100 ms. An unload of that topic may help`;
    for (let i = 0; i < 5; i++) expect(await attempt()).toEqual({ type: 'unreachable', reason });
    expect(clientConditions('east', client)).toEqual([
      { code: 'topicStuck', place: { topic: 't/n/x', cluster: 'east' }, cause: reason },
    ]);
    expect([spread('subscribe'), other.closed]).toEqual([[6, 11], []]);

    isBlocked = false;
    await other.consumer.close();
    await consumerOf(client);
    expect(client.stuckTopics?.()).toEqual([]);
    await until(() => broker.peers[0]?.hasEnded === true);
  });

  it('a stuck topic is forgotten when its request is no longer made', async () => {
    const { client, clock, timedOut } = await stage({ lookup: nothing });
    for (let i = 0; i < 4; i++) await timedOut('lookup', () => subscribe(client));
    expect(client.stuckTopics?.()).toMatchObject([{ topic: TOPIC }]);
    clock.advance(10 * TIMEOUT_MS);
    expect(client.stuckTopics?.()).toEqual([]);
  });

  it('a look-up without an answer succeeds on a new connection', async () => {
    const { broker, client, timedOut } = await stage({
      lookup: ({ requestId }, peer) => (peer === broker.peers[0] ? undefined : lookedUp(requestId, broker.url)),
    });
    for (let i = 0; i < 3; i++) await timedOut('lookup', () => subscribe(client));
    expect(await subscribe(client)).toMatchObject({ type: 'subscribed' });
  });

  it('a replaced connection that does not even close a consumer is ended, so that the broker releases the subscription', async () => {
    const { broker, client, clock, timedOut } = await stage({
      subscribe: ({ requestId, subscription }) => (subscription === 's' ? undefined : { success: { requestId } }),
      closeConsumer: nothing,
    });
    const other = await consumerOf(client, 'other');
    for (let i = 0; i < 3; i++) await timedOut('subscribe', () => subscribe(client));
    clock.advance(TIMEOUT_MS);
    await until(() => broker.peers[0]?.hasEnded === true);
    expect(other.closed).toMatchObject([{ type: 'disconnected', cause: 'silent' }]);
  });

  it('a producer that cannot open gets a new connection', async () => {
    const { client, timedOut, spread } = await stage({ producer: nothing });
    for (let i = 0; i < 4; i++) await timedOut('producer', () => openProducer(client));
    expect(spread('producer')).toEqual([3, 1]);
  });

  it('producers that are given up without any receipt get a new connection', async () => {
    const { client, clock, spread } = await stage({ send: nothing });
    for (let i = 0; i < 4; i++) {
      const opened = await openProducer(client);
      if (opened.type !== 'opened') throw new Error(opened.type);
      opened.producer.send(0n, 1, ENTRY);
      clock.advance(TIMEOUT_MS);
      await opened.producer.close();
    }
    expect([spread('send'), client.stuckTopics?.()]).toMatchObject([[3, 1], [{ topic: TOPIC }]]);
  });
});
