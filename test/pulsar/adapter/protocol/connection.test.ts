import { describe, expect, it } from 'vitest';
import type { Closed, PulsarClient } from '../../../../src/pulsar/adapter/protocol/index.js';
import { HandClock } from '../../../support/hand-clock.js';
import { until } from '../../../support/until.js';
import { clientOf, connected, nothing, scriptedBroker } from './scripted-broker.js';

async function open(client: PulsarClient) {
  const closed: Closed[] = [];
  const events = { onEntry: nothing, onClosed: (why: Closed) => closed.push(why) };
  const result = await client.subscribe(
    { topic: 'segment://t/n/x/0000-ffff-0', subscription: 's', durable: true },
    events,
  );
  return { result, closed };
}

/** Waits long enough for data that was sent over a local connection to arrive. */
const settle = () => new Promise((resolve) => setTimeout(resolve, 20));

describe('a connection to a broker', () => {
  it('when the client connects, it tells the broker that it can renew its token, and enables no other feature', async () => {
    const broker = await scriptedBroker();
    expect((await open(clientOf(broker.url))).result.type).toBe('subscribed');
    const [connect] = broker.of('connect');
    expect(connect).toMatchObject({ clientVersion: 'isthmus', protocolVersion: 21 });
    expect(Object.keys(connect?.featureFlags ?? {}).filter((key) => key.startsWith('supports'))).toEqual([
      'supportsAuthRefresh',
    ]);
    expect(Object.keys(connect ?? {})).not.toContain('authData');
  });

  it('the token is read again for each connection, and each time the broker requests it', async () => {
    let reads = 0;
    const broker = await scriptedBroker({ authResponse: nothing });
    const client = clientOf(broker.url, { token: async () => `token-${++reads}` });
    await open(client);
    const [peer] = broker.peers;
    peer?.send({ authChallenge: { challenge: { authMethodName: 'token' } } });
    await until(() => peer?.of('authResponse').length === 1);
    const [connect] = broker.of('connect');
    expect([connect?.authMethodName, Buffer.from(connect?.authData ?? []).toString()]).toEqual(['token', 'token-1']);
    const response = peer?.of('authResponse')[0]?.response;
    expect([response?.authMethodName, Buffer.from(response?.authData ?? []).toString()]).toEqual(['token', 'token-2']);
  });

  it('a connection ends if the broker requests the token again and it cannot be read', async () => {
    const broker = await scriptedBroker();
    let isGone = false;
    const token = () => {
      if (isGone) throw new Error('the file is gone');
      return 'good';
    };
    const { closed } = await open(clientOf(broker.url, { token }));
    const anonymous = await open(clientOf(broker.url));
    isGone = true;
    for (const peer of broker.peers) peer.send({ authChallenge: {} });
    await until(() => closed.length + anonymous.closed.length === 2);
    const reason = 'the token could not be read: the file is gone';
    expect(closed).toEqual([{ type: 'disconnected', cause: 'authentication', reason }]);
    expect(anonymous.closed).toMatchObject([{ cause: 'authentication' }]);
  });

  it('if no broker is reachable because a client certificate cannot be read or used, this reason is reported', async () => {
    const url = (await scriptedBroker()).url.replace('pulsar:', 'pulsar+ssl:');
    const missing = clientOf(url, {
      tls: {
        certificate: () => {
          throw new Error('the file is gone');
        },
      },
    });
    expect((await open(missing)).result).toEqual({ type: 'unreachable', reason: `${url}: the file is gone` });
    const garbled = clientOf(url, { tls: { certificate: () => ({ cert: 'garbled', key: 'garbled' }) } });
    expect((await open(garbled)).result).toMatchObject({ type: 'unreachable', reason: expect.stringContaining('PEM') });
  });

  it('the client reports the largest message that the broker accepts', async () => {
    const broker = await scriptedBroker({ connect: () => connected(2_000_000) });
    expect(await clientOf(broker.url).maxMessageBytes()).toEqual({ type: 'answered', bytes: 2_000_000 });
    expect(await clientOf('pulsar://127.0.0.1:1').maxMessageBytes()).toMatchObject({ type: 'unreachable' });
  });

  it("a refused connection returns the broker's message", async () => {
    const error = { requestId: 2n ** 64n - 1n, error: 3, message: 'Failed to authenticate' };
    const broker = await scriptedBroker({ connect: () => ({ error }) });
    const { result } = await open(clientOf(broker.url, { token: () => 'bad' }));
    expect(result).toEqual({ type: 'refused', code: 3, message: 'Failed to authenticate' });
    const failing = clientOf(broker.url, { token: () => Promise.reject(new Error('no secret')) });
    expect((await open(failing)).result).toEqual({
      type: 'unreachable',
      reason: `${broker.url}: the token could not be read: no secret`,
    });
  });

  it('if the broker sends an error that belongs to no request, the connection ends', async () => {
    const broker = await scriptedBroker();
    const { closed } = await open(clientOf(broker.url));
    broker.peers[0]?.send({ error: { requestId: 2n ** 64n - 1n, error: 3, message: 'expired' } });
    await until(() => closed.length === 1);
    expect(closed).toEqual([{ type: 'disconnected', cause: 'authentication', reason: 'expired' }]);
  });

  it('a connection fails if the broker does not accept it in time', async () => {
    const clock = new HandClock();
    const broker = await scriptedBroker({ connect: nothing });
    const opening = open(clientOf(broker.url, { clock, connectTimeoutMs: 500 }));
    await until(() => broker.of('connect').length === 1);
    clock.advance(499);
    await settle();
    expect(broker.peers[0]?.hasEnded).toBe(false);
    clock.advance(1);
    expect((await opening).result).toEqual({
      type: 'unreachable',
      reason: `${broker.url}: not accepted within 500 ms`,
    });
    await until(() => broker.peers[0]?.hasEnded === true);
    expect(clock.awaited).toEqual([]);
  });

  it('a connection sends pings, and ends after two intervals without a received byte', async () => {
    const clock = new HandClock();
    const broker = await scriptedBroker();
    const client = clientOf(broker.url, { clock, keepAliveMs: 1000 });
    const { closed } = await open(client);
    const opened = await client.openProducer(
      { topic: 'persistent://t/n/lock', connection: 'control' },
      { onReceipt: nothing, onSendError: nothing, onClosed: nothing },
    );
    const [peer] = broker.peers;
    await until(() => peer?.pings === 1);
    // Any received byte shows that the broker still works, even a part of a frame.
    for (const piece of [[0, 0, 0, 100], [0], [0], [0]]) {
      const pings = peer?.pings ?? 0;
      clock.advance(1000);
      await until(() => peer?.pings === pings + 1);
      peer?.socket.write(Buffer.from(piece));
      await until(() => opened.type === 'opened' && opened.producer.lastHeardMs === clock.now());
    }
    clock.advance(1000);
    await until(() => peer?.pings === 6);
    clock.advance(999);
    await settle();
    expect(closed).toEqual([]);
    clock.advance(1);
    await until(() => closed.length === 1);
    expect(closed).toEqual([{ type: 'disconnected', cause: 'silent', reason: 'no byte was received for 2000 ms' }]);
    expect(clock.awaited).toEqual([]);
  });

  it('a process that resumes after a suspension reads pending bytes before it checks the keep-alive timeout', async () => {
    const clock = new HandClock();
    const broker = await scriptedBroker();
    const { closed } = await open(clientOf(broker.url, { clock, keepAliveMs: 1000 }));
    await until(() => broker.peers[0]?.pings === 1);
    setTimeout(() => {
      broker.peers[0]?.send({ pong: {} });
      // Block the event loop, so that the broker's data stays unread in the socket.
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 200);
      clock.advance(60_000);
    }, 1);
    await until(() => broker.peers[0]?.pings === 2);
    expect(closed).toEqual([]);
  });

  it('a process that was too busy to send a ping gives the broker one interval to answer the next one', async () => {
    const clock = new HandClock();
    const broker = await scriptedBroker();
    const { closed } = await open(clientOf(broker.url, { clock, keepAliveMs: 1000 }));
    await until(() => broker.peers[0]?.pings === 1);
    // The answer to the broker's own ping shows that the client has read its pong.
    broker.peers[0]?.send({ pong: {} }, { ping: {} });
    await until(() => broker.peers[0]?.pongs === 1);
    clock.advance(60_000);
    await until(() => broker.peers[0]?.pings === 2);
    clock.advance(999);
    await settle();
    expect(closed).toEqual([]);
    clock.advance(1);
    await until(() => closed.length === 1);
  });

  it('a connection answers the pings of the broker', async () => {
    const broker = await scriptedBroker();
    await open(clientOf(broker.url));
    broker.peers[0]?.send({ ping: {} }, { ping: {} });
    await until(() => broker.peers[0]?.pongs === 2);
  });

  it('a connection ends at an invalid frame or command', async () => {
    for (const [garbage, reason] of [
      [Buffer.from('HTTP/1.1 400 Bad Request'), /^a frame of 1213486160 bytes/],
      [Buffer.from([0, 0, 0, 6, 0, 0, 0, 2, 0xff, 0xff]), /^a command that cannot be read/],
    ] as const) {
      const broker = await scriptedBroker();
      const { closed } = await open(clientOf(broker.url));
      broker.peers[0]?.socket.write(garbage);
      await until(() => closed.length === 1);
      expect(closed).toEqual([{ type: 'disconnected', cause: 'protocol', reason: expect.stringMatching(reason) }]);
    }
  });

  it('a connection that is cut within a frame reports how many bytes had arrived', async () => {
    const broker = await scriptedBroker();
    const { closed } = await open(clientOf(broker.url));
    broker.peers[0]?.socket.end(Buffer.from([0, 0, 0, 9, 1]));
    await until(() => closed.length === 1);
    const reason = 'cut off in a frame, after 1 of 9 bytes';
    expect(closed).toEqual([{ type: 'disconnected', cause: 'lost', reason }]);
  });

  it('a connection ignores commands that the client does not know', async () => {
    const broker = await scriptedBroker();
    const client = clientOf(broker.url);
    const { closed } = await open(client);
    // The command ACTIVE_CONSUMER_CHANGE, which this client does not know.
    broker.peers[0]?.socket.write(Buffer.from('0000000d00000009081ffa010408011001', 'hex'));
    await settle();
    expect((await open(client)).result.type).toBe('subscribed');
    expect(closed).toEqual([]);
  });

  it('if a subscribe request gets no answer in time, it fails, and the client closes the consumer in case the broker has opened it', async () => {
    const clock = new HandClock();
    const broker = await scriptedBroker({ subscribe: nothing });
    const opening = open(clientOf(broker.url, { clock, requestTimeoutMs: 700 }));
    await until(() => broker.of('subscribe').length === 1);
    clock.advance(700);
    expect((await opening).result).toEqual({ type: 'unreachable', reason: 'no answer within 700 ms' });
    await until(() => broker.of('closeConsumer').length === 1);
    expect(broker.of('closeConsumer')[0]?.consumerId).toBe(broker.of('subscribe')[0]?.consumerId);
  });

  it('closing the client ends all its connections, including those still in the handshake', async () => {
    const broker = await scriptedBroker();
    const client = clientOf(broker.url);
    const { closed } = await open(client);
    const mute = await scriptedBroker({ connect: nothing });
    const other = clientOf(mute.url);
    const opening = open(other);
    await until(() => mute.of('connect').length === 1);
    await Promise.all([client.close(), other.close()]);
    expect((await opening).result.type).toBe('unreachable');
    await until(() => closed.length === 1);
    expect(closed).toEqual([{ type: 'disconnected', cause: 'closedHere', reason: 'the client was closed' }]);
    expect((await open(client)).result).toEqual({ type: 'unreachable', reason: 'the client is closed' });
    await until(() => [...broker.peers, ...mute.peers].every((peer) => peer.hasEnded));
  });

  it("a connection accepts frames up to the broker's limit", async () => {
    const broker = await scriptedBroker({ connect: () => connected(6_000_000) });
    const sizes: number[] = [];
    const events = { onEntry: ({ bytes }: { bytes: Uint8Array }) => sizes.push(bytes.length), onClosed: nothing };
    await clientOf(broker.url).subscribe(
      { topic: 'segment://t/n/x/0000-ffff-0', subscription: 's', durable: true },
      events,
    );
    const consumerId = broker.of('subscribe')[0]?.consumerId ?? 0n;
    const message = { message: { consumerId, messageId: { ledgerId: 1n, entryId: 2n } } };
    broker.peers[0]?.sendEntry(message, Buffer.alloc(6_000_000));
    await until(() => sizes.length === 1);
    expect(sizes).toEqual([6_000_000]);
  });
});

describe('client options', () => {
  it.each([
    [{ serviceUrls: [] }, /^service URLs \[\]: at least one is needed, and all must have the same scheme$/],
    [{ serviceUrls: ['pulsar://a', 'pulsar+ssl://a'] }, /all must have the same scheme/],
    [{ serviceUrls: ['http://a:6650'] }, /^service URL "http:\/\/a:6650": expected pulsar:/],
    [{ serviceUrls: ['pulsar://a:6650/x'] }, /without a path/],
    [{ serviceUrls: ['pulsar://a:6650,b:0/'] }, /^service URL "pulsar:\/\/b:0\/"/],
    [{ serviceUrls: ['pulsar://a:0'] }, /without a path/],
    [{ keepAliveMs: 30_001 }, /^keepAliveMs is 30001: must be an integer of 1\.\.30000$/],
    [{ connectTimeoutMs: 0 }, /^connectTimeoutMs is 0/],
    [{ requestTimeoutMs: 1.5 }, /^requestTimeoutMs is 1.5/],
    [{ maxInFlightBytes: -1 }, /^maxInFlightBytes is -1/],
  ])('the Pulsar client refuses the invalid options %j', (options, message) => {
    expect(() => clientOf('pulsar://a', options)).toThrow(
      expect.objectContaining({ code: 'invalidArgument', message: expect.stringMatching(message) }),
    );
  });
});
