import { describe, expect, it, onTestFinished } from 'vitest';
import { sniProxy } from '../../../../scripts/real-brokers/gateways.js';
import type { ProducerOptions, PulsarClient } from '../../../../src/pulsar/adapter/protocol/index.js';
import { HandClock } from '../../../support/hand-clock.js';
import { until } from '../../../support/until.js';
import { clientOf, connected, lookedUp, nothing, scriptedBroker } from './scripted-broker.js';

const TOPIC = 'segment://t/n/x/0000-ffff-0';
const ONE = { connectionsPerBroker: 1 };
const DEAD = 'pulsar://127.0.0.1:1';

const produce = (client: PulsarClient, connection: ProducerOptions['connection'] = 'sending') =>
  client.openProducer({ topic: TOPIC, connection }, { onReceipt: nothing, onSendError: nothing, onClosed: nothing });

const consume = (client: PulsarClient, topic = TOPIC, connection: 'control' | 'reading' = 'control') =>
  client.subscribe({ topic, subscription: 's', durable: true, connection }, { onEntry: nothing, onClosed: nothing });

/** Returns the names of the commands that the broker has received on each connection. Repeated names are listed once. */
function traffic(broker: Awaited<ReturnType<typeof scriptedBroker>>) {
  return broker.peers.map((peer) => [...new Set(peer.pieces.flat())].filter((name) => name !== 'ping'));
}

describe('connections to a broker', () => {
  it('with a limit of one, all producers share one connection for sending, and all other requests a second one', async () => {
    const broker = await scriptedBroker();
    const client = clientOf(broker.url, ONE);
    const results = await Promise.all([produce(client), consume(client), produce(client), produce(client, 'control')]);
    expect(results.map(({ type }) => type)).toEqual(['opened', 'subscribed', 'opened', 'opened']);
    expect(traffic(broker)).toEqual([
      ['connect', 'lookup', 'subscribe', 'producer'],
      ['connect', 'producer'],
    ]);
    expect(broker.peers.map((peer) => peer.of('producer').length)).toEqual([1, 2]);
  });

  it('producers and readers are spread evenly over the allowed number of connections', async () => {
    const broker = await scriptedBroker();
    const client = clientOf(broker.url, { connectionsPerBroker: 3 });
    await Promise.all(Array.from({ length: 6 }, () => [produce(client), consume(client, TOPIC, 'reading')]).flat());
    const users = broker.peers.map((peer) => `${peer.of('producer').length} ${peer.of('subscribe').length}`);
    expect(users.sort()).toEqual(['0 0', '0 2', '0 2', '0 2', '2 0', '2 0', '2 0']);
  });

  it('one more connection than is needed is kept open, and a closed producer frees its own', async () => {
    const broker = await scriptedBroker();
    const client = clientOf(broker.url);
    for (let i = 0; i < 5; i++) {
      const result = await produce(client);
      if (result.type === 'opened') await result.producer.close();
    }
    await until(() => broker.peers.length >= 3);
    expect(broker.peers.map((peer) => peer.of('producer').length)).toEqual([0, 5, 0]);
  });

  it('a producer whose connection the broker does not read does not hold up another one', async () => {
    const broker = await scriptedBroker();
    const client = clientOf(broker.url, { maxInFlightBytes: 10 });
    const receipts: string[] = [];
    const open = async (name: string) => {
      const events = { onReceipt: () => receipts.push(name), onSendError: nothing, onClosed: nothing };
      const result = await client.openProducer({ topic: `${TOPIC}${name}` }, events);
      if (result.type !== 'opened') throw new Error(result.type);
      return result.producer;
    };
    const throttled = await open('throttled');
    broker.peers.find((peer) => peer.of('producer').length > 0)?.socket.pause();
    const entry = (bytes: number) => ({ head: new Uint8Array(bytes), payload: new Uint8Array() });
    expect(throttled.send(0n, 1, entry(20))).toBe(false);
    expect((await open('free')).send(0n, 1, entry(1))).toBe(true);
    await until(() => receipts.length > 0);
    expect(receipts).toEqual(['free']);
  });

  it('if the broker refuses further connections, producers share those that are open', async () => {
    let allowed = 2;
    const refusal = { error: { requestId: 0n, error: 22, message: 'Reached the maximum number of connections' } };
    const broker = await scriptedBroker({ connect: () => (allowed-- > 0 ? connected() : refusal) });
    const client = clientOf(broker.url);
    for (let i = 0; i < 3; i++) expect((await produce(client)).type).toBe('opened');
    expect(broker.peers[1]?.of('producer')).toHaveLength(3);
  });

  it.each([0, 257, 1.5])('a limit of %s connections is refused', (connectionsPerBroker) => {
    expect(() => clientOf(DEAD, { connectionsPerBroker })).toThrow(`connectionsPerBroker is ${connectionsPerBroker}`);
  });

  it('a leader lock shares its connection with no consumer and no other producer', async () => {
    const broker = await scriptedBroker();
    const client = clientOf(broker.url, ONE);
    await Promise.all([produce(client), consume(client), produce(client, 'control')]);
    await produce(client, 'lock');
    expect(traffic(broker).slice(2)).toEqual([['connect', 'producer']]);
  });

  it('a connection that has ended is opened again', async () => {
    const broker = await scriptedBroker();
    const client = clientOf(broker.url, ONE);
    await produce(client);
    for (const { socket } of broker.peers) socket.destroy();
    await until(async () => (await produce(client)).type === 'opened');
    expect(broker.peers).toHaveLength(4);
  });
});

describe('look-ups of topics', () => {
  it('before a producer or a subscription is opened, the broker that owns its topic is looked up once', async () => {
    const broker = await scriptedBroker();
    const client = clientOf(broker.url);
    await produce(client);
    await produce(client);
    await consume(client);
    await consume(client, `${TOPIC}1`);
    expect(broker.of('lookup').map(({ topic }) => topic)).toEqual([TOPIC, `${TOPIC}1`]);
  });

  it('a topic is looked up again after the broker has closed one of its consumers', async () => {
    const broker = await scriptedBroker();
    const client = clientOf(broker.url);
    let isClosed = false;
    const events = { onEntry: nothing, onClosed: () => (isClosed = true) };
    await client.subscribe({ topic: TOPIC, subscription: 's', durable: true }, events);
    broker.peers[0]?.send({
      closeConsumer: { consumerId: broker.of('subscribe')[0]?.consumerId ?? 0n, requestId: 0n },
    });
    await until(() => isClosed);
    await consume(client);
    expect(broker.of('lookup')).toHaveLength(2);
  });

  it('if a topic has moved unnoticed, it is looked up again without a delay', async () => {
    let hasMoved = false;
    const next = await scriptedBroker();
    const first = await scriptedBroker({
      lookup: ({ requestId }) => lookedUp(requestId, hasMoved ? next.url : first.url),
      subscribe: ({ requestId }) =>
        hasMoved ? { error: { requestId, error: 6, message: 'not served' } } : { success: { requestId } },
    });
    const client = clientOf(first.url, { clock: new HandClock() });
    await consume(client);
    hasMoved = true;
    expect([(await consume(client)).type, (await consume(client)).type]).toEqual(['subscribed', 'subscribed']);
    expect([first.of('subscribe').length, next.of('subscribe').length]).toEqual([2, 2]);
  });

  it('the look-up of a topic follows redirects to the broker that owns it', async () => {
    const owner = await scriptedBroker();
    const middle = await scriptedBroker({ lookup: ({ requestId }) => lookedUp(requestId, owner.url) });
    const first = await scriptedBroker({
      lookup: ({ requestId }) => ({
        lookupResponse: { requestId, response: 0, brokerServiceUrl: middle.url, authoritative: true },
      }),
    });
    expect((await produce(clientOf(first.url))).type).toBe('opened');
    expect(first.of('lookup')).toMatchObject([{ authoritative: false }]);
    expect(middle.of('lookup')).toMatchObject([{ authoritative: true }]);
    expect([first, middle, owner].map((broker) => broker.of('producer').length)).toEqual([0, 0, 1]);
  });

  it('the look-up of a topic fails after ten redirects', async () => {
    const broker = await scriptedBroker({
      lookup: ({ requestId }) => ({ lookupResponse: { requestId, response: 0, brokerServiceUrl: broker.url } }),
    });
    expect(await produce(clientOf(broker.url))).toEqual({
      type: 'unreachable',
      reason: `look-up of ${TOPIC}: more than 10 redirects`,
    });
    expect(broker.of('lookup')).toHaveLength(11);
  });

  it('the look-up of a topic is repeated with growing delays while the returned broker does not serve the topic', async () => {
    const clock = new HandClock();
    let refusals = 2;
    const broker = await scriptedBroker({
      producer: ({ requestId }) =>
        refusals-- > 0
          ? { error: { requestId, error: 6, message: 'not served by this instance' } }
          : { producerSuccess: { requestId, producerName: 'p' } },
    });
    const opening = produce(clientOf(broker.url, { clock, keepAliveMs: 30_000 }));
    for (const waitMs of [100, 200]) {
      const at = clock.now() + waitMs;
      await until(() => clock.awaited.includes(at));
      clock.advance(waitMs);
    }
    expect((await opening).type).toBe('opened');
    expect(broker.of('lookup')).toHaveLength(3);
  });

  it('many concurrent retries of topic look-ups trigger no Node.js warning about leaked listeners', async () => {
    const warnings: string[] = [];
    const onWarning = ({ name }: Error) => warnings.push(name);
    process.on('warning', onWarning);
    onTestFinished(() => void process.off('warning', onWarning));
    const broker = await scriptedBroker({
      lookup: ({ requestId }) => ({ lookupResponse: { requestId, response: 2, error: 6, message: 'not ready' } }),
    });
    const client = clientOf(broker.url);
    const opening = Array.from({ length: 20 }, () => produce(client));
    await until(() => broker.of('lookup').length === 40);
    await client.close();
    await Promise.all(opening);
    expect(warnings).toEqual([]);
  });

  it('the look-up of a topic fails after five attempts if the returned broker never serves the topic', async () => {
    const clock = new HandClock();
    const broker = await scriptedBroker({
      lookup: ({ requestId }) => ({ lookupResponse: { requestId, response: 2, error: 6, message: 'not ready' } }),
    });
    const opening = produce(clientOf(broker.url, { clock, keepAliveMs: 30_000 }));
    for (const waitMs of [100, 200, 400, 800]) {
      const at = clock.now() + waitMs;
      await until(() => clock.awaited.includes(at));
      clock.advance(waitMs);
    }
    expect(await opening).toEqual({ type: 'refused', code: 6, message: 'not ready' });
    expect(broker.of('lookup')).toHaveLength(5);
  });

  it('when the client is closed, it no longer repeats the look-up of a topic', async () => {
    const broker = await scriptedBroker({
      subscribe: ({ requestId }) => ({ error: { requestId, error: 6, message: 'moving' } }),
    });
    const client = clientOf(broker.url, { clock: new HandClock() });
    const opening = consume(client);
    await until(() => broker.of('subscribe').length === 1);
    await client.close();
    expect((await opening).type).toBe('unreachable');
  });

  it("a failed look-up of a topic returns the broker's error code and message", async () => {
    const broker = await scriptedBroker({
      lookup: ({ requestId }) => ({ lookupResponse: { requestId, response: 2, error: 4, message: 'not authorized' } }),
    });
    expect(await consume(clientOf(broker.url))).toEqual({ type: 'refused', code: 4, message: 'not authorized' });
  });

  it('if the configured URLs use TLS, the client connects to no broker without TLS, and vice versa', async () => {
    for (const brokerServiceUrl of ['', 'pulsar+ssl://127.0.0.1:6651', 'http://127.0.0.1']) {
      const broker = await scriptedBroker({
        lookup: ({ requestId }) => ({ lookupResponse: { requestId, response: 1, brokerServiceUrl } }),
      });
      const { type, reason } = (await consume(clientOf(broker.url))) as { type: string; reason: string };
      expect([type, reason]).toEqual(['unreachable', expect.stringContaining('is not a URL of the scheme in use')]);
    }
  });

  it('if a look-up returns a proxy, the client connects to the proxy and sends it the name of the broker', async () => {
    const proxy = await scriptedBroker({
      lookup: ({ requestId }) => ({
        lookupResponse: {
          requestId,
          response: 1,
          brokerServiceUrl: 'pulsar://inside:6650',
          proxyThroughServiceUrl: true,
        },
      }),
    });
    const client = clientOf(proxy.url, ONE);
    expect([(await produce(client)).type, (await consume(client)).type]).toEqual(['opened', 'subscribed']);
    expect(proxy.of('connect').map(({ proxyToBrokerUrl }) => proxyToBrokerUrl)).toEqual([
      undefined,
      'inside:6650',
      'inside:6650',
    ]);
  });

  it('if a broker says that it is its own proxy, the client connects to it directly', async () => {
    const broker = await scriptedBroker({
      lookup: ({ requestId }) => ({
        lookupResponse: { requestId, response: 1, brokerServiceUrl: broker.url, proxyThroughServiceUrl: true },
      }),
    });
    await consume(clientOf(broker.url));
    expect(broker.of('connect').map(({ proxyToBrokerUrl }) => proxyToBrokerUrl)).toEqual([undefined]);
  });
});

describe('proxies and listeners', () => {
  /** A proxy: only connections that it passes on to a broker have scalable topics and the broker's limit of messages. */
  const scriptedProxy = (brokerServiceUrl = 'pulsar://inside:6650') =>
    scriptedBroker({
      connect: ({ proxyToBrokerUrl }) =>
        proxyToBrokerUrl === undefined ? { connected: { serverVersion: 'proxy', maxMessageSize: 1 } } : connected(777),
      lookup: ({ requestId }) => ({
        lookupResponse: { requestId, response: 1, brokerServiceUrl, proxyThroughServiceUrl: true },
      }),
      watchTopics: ({ watchId }) => ({ watchTopicsUpdate: { watchId, snapshot: {} } }),
    });

  it('through a proxy, watches and the limit of messages come from a broker, and look-ups from the proxy', async () => {
    const proxy = await scriptedProxy();
    const client = clientOf(proxy.url);
    expect((await client.watchTopics('t/n', { onUpdate: nothing, onClosed: nothing })).type).toBe('opened');
    expect(await client.maxMessageBytes()).toEqual({ type: 'answered', bytes: 777 });
    await consume(client);
    expect(proxy.of('connect').map(({ proxyToBrokerUrl }) => proxyToBrokerUrl)).toEqual(['', undefined, 'inside:6650']);
    expect(traffic(proxy).map((names) => names[1])).toEqual(['watchTopics', 'lookup', 'subscribe']);
  });

  it('a proxy may reach the brokers with another scheme than the client uses', async () => {
    const proxy = await scriptedProxy('pulsar+ssl://inside:6651');
    expect((await consume(clientOf(proxy.url))).type).toBe('subscribed');
    expect(proxy.of('connect').at(-1)?.proxyToBrokerUrl).toBe('inside:6651');
  });

  it('every look-up names the configured listener, also after a redirect', async () => {
    const owner = await scriptedBroker();
    const first = await scriptedBroker({
      lookup: ({ requestId }) => ({ lookupResponse: { requestId, response: 0, brokerServiceUrl: owner.url } }),
    });
    await consume(clientOf(first.url, { listenerName: 'external' }));
    const lookups = [...first.of('lookup'), ...owner.of('lookup')];
    expect(lookups.map(({ advertisedListenerName }) => advertisedListenerName)).toEqual(['external', 'external']);
  });

  it('an SNI proxy gets the connection, with the host of the service URL as the server name', async () => {
    const names: string[] = [];
    const proxy = await sniProxy((name) => void names.push(name));
    onTestFinished(() => proxy.close());
    const sniProxyUrl = `pulsar+ssl://127.0.0.1:${proxy.port}`;
    await consume(clientOf('pulsar+ssl://brokers.pulsar.test', { sniProxyUrl, tls: { serverName: 'other.test' } }));
    expect(names).toEqual(['brokers.pulsar.test']);
    expect(await consume(clientOf('pulsar+ssl://127.0.0.1:1', { sniProxyUrl }))).toMatchObject({
      reason: expect.stringContaining('an SNI proxy routes by host names'),
    });
  });

  it.each([
    [DEAD, { sniProxyUrl: 'pulsar+ssl://proxy' }, /must be pulsar\+ssl/],
    ['pulsar+ssl://broker', { sniProxyUrl: 'pulsar://proxy' }, /must be pulsar\+ssl/],
    [DEAD, { listenerName: '' }, /listenerName/],
  ])('a client of %s refuses the options %j', (url, options, rule) => {
    expect(() => clientOf(url, options)).toThrow(rule);
  });
});

describe('service URLs', () => {
  it('service URLs are tried in turn, starting with the one that answered last', async () => {
    const broker = await scriptedBroker();
    const clock = new HandClock();
    const mute = await scriptedBroker({ connect: nothing });
    const client = clientOf(DEAD, { serviceUrls: [DEAD, mute.url, broker.url], clock, connectTimeoutMs: 100 });
    const opening = consume(client);
    await until(() => mute.of('connect').length === 1);
    clock.advance(100);
    expect((await opening).type).toBe('subscribed');
    expect((await consume(client)).type).toBe('subscribed');
    expect(mute.of('connect')).toHaveLength(1);
  });

  it('if no service URL answers, an existing connection to any broker is used', async () => {
    const owner = await scriptedBroker();
    const first = await scriptedBroker({ lookup: ({ requestId }) => lookedUp(requestId, owner.url) });
    const client = clientOf(first.url);
    await consume(client);
    first.peers[0]?.socket.destroy();
    first.close();
    await until(() => first.peers[0]?.hasEnded === true);
    await until(async () => (await consume(client, `${TOPIC}1`)).type === 'subscribed');
    expect(owner.of('lookup').length).toBeGreaterThan(0);
  });

  it('if no service URL answers, the error contains the URL and the cause', async () => {
    expect(await consume(clientOf(DEAD))).toEqual({
      type: 'unreachable',
      reason: `${DEAD}: connect ECONNREFUSED 127.0.0.1:1`,
    });
  });
});
