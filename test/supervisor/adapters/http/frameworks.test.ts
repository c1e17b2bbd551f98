/** The HTTP handler in the server that a host already has. */
import type { RequestListener } from 'node:http';
import express from 'express';
import fastify, { type FastifyInstance } from 'fastify';
import { createSupervisor } from 'isthmus';
import {
  createHttpCluster,
  createHttpExchangeHandler,
  createHttpRemoteTopic,
  type HttpExchangeHandlerOptions,
  nodeListener,
} from 'isthmus/adapters/http';
import { memoryStorage } from 'isthmus/adapters/memory';
import { openBroker } from 'isthmus/adapters/storage';
import { expect, it, onTestFinished, vi } from 'vitest';
import { createHttpPeerChannel } from '../../../../src/supervisor/adapters/http/peer-channel.js';
import { recordingHandler, requestFor, serve } from '../../../support/http.js';
import { byKey, drain, numbered, upTo } from '../../../support/storage.js';
import { until } from '../../../support/until.js';

type Mount = (listener: RequestListener) => RequestListener | Promise<RequestListener>;

const inExpress =
  (parser: express.RequestHandler): Mount =>
  (listener) =>
    express().use(parser).use('/replication', listener);

const inFastify =
  (prepare: (scope: FastifyInstance) => void): Mount =>
  async (listener) => {
    const app = fastify();
    app.register(async (scope) => {
      prepare(scope);
      scope.post('/replication', (request, reply) => listener(request.raw, reply.hijack().raw));
    });
    await app.ready();
    return app.routing;
  };

/** Starts a cluster with one segment, which replicates 50 messages to a cluster with four. */
async function replicating(mount: Mount) {
  const listeners = new Map<string, RequestListener>();
  const urlOf = async (cluster: string) =>
    `${await serve(await mount((req, res) => listeners.get(cluster)?.(req, res)))}/replication`;
  const onError = vi.fn();
  const open = async (cluster: string, peer: string, segments: number) => {
    const broker = await openBroker(memoryStorage(), { cluster, remotes: [peer] });
    const topic = await broker.createTopic('orders', { segments });
    const other = createHttpCluster({ name: peer, url: await urlOf(peer), token: cluster });
    const supervisor = createSupervisor({ clusters: [broker, other] }, { topics: { orders: {} } });
    onTestFinished(() => supervisor.stop());
    const options = { cluster, credentials: { [peer]: peer }, copies: () => topic.copyStore(), onError };
    listeners.set(
      cluster,
      nodeListener(createHttpExchangeHandler({ ...options, handler: supervisor.exchangeHandler(cluster) })),
    );
    return { topic, supervisor };
  };
  const east = await open('east', 'west', 1);
  const west = await open('west', 'east', 4);
  await east.topic.producer('app').send(numbered(0, 50));
  for (const { supervisor } of [east, west]) supervisor.start();
  return { east, west, onError };
}

const handlerWith = (options: Partial<HttpExchangeHandlerOptions>) =>
  createHttpExchangeHandler({ cluster: 'b', credentials: { a: 'token' }, handler: recordingHandler(), ...options });

async function exchange(
  mount: Mount,
  requests = [requestFor('orders')],
  options: Partial<HttpExchangeHandlerOptions> = {},
) {
  const url = `${await serve(await mount(nodeListener(handlerWith(options))))}/replication`;
  const channel = createHttpPeerChannel({ cluster: 'a', peers: { b: { url, token: 'token' } } });
  return channel.exchange('b', requests, new AbortController().signal);
}

const CONSUMED = expect.objectContaining({ message: expect.stringContaining('a body parser has read the request') });

it.each<[string, Mount]>([
  ['Express, after its JSON parser', inExpress(express.json())],
  ['Express, after a parser that keeps all bodies as bytes', inExpress(express.raw({ type: '*/*' }))],
  ['Express, after a parser that keeps JSON as text', inExpress(express.text({ type: 'application/json' }))],
  [
    'Fastify, in a scope without parsers',
    inFastify((scope) => {
      scope.removeAllContentTypeParsers();
      scope.addContentTypeParser('*', (_request, _body, done) => done(null));
    }),
  ],
  [
    'Fastify, after its JSON parser',
    inFastify((scope) => {
      scope.addContentTypeParser('application/octet-stream', (_request, _body, done) => done(null));
      scope.addHook('preHandler', async ({ raw, body }) => void Object.assign(raw, { body }));
    }),
  ],
])('in %s, messages arrive and layouts converge', async (_, mount) => {
  const { east, west, onError } = await replicating(mount);
  await until(async () => (await east.topic.loadLayout()).active.length === 4);
  await east.supervisor.untilReplicated('orders');
  expect(byKey(await drain(await west.topic.subscribe('s')))).toEqual(byKey(upTo(50)));
  expect(onError).not.toHaveBeenCalled();
});

it('copies that a parser has decoded as text are refused and reported', async () => {
  const { west, onError } = await replicating(inExpress(express.text({ type: '*/*' })));
  await until(() => onError.mock.calls.length > 0);
  expect(onError).toHaveBeenCalledWith(CONSUMED);
  expect(await drain(await west.topic.subscribe('s'))).toEqual([]);
});

it('if Fastify keeps a parsed body to itself, both clusters learn the remedy', async () => {
  const onError = vi.fn();
  const reply = await exchange(
    inFastify(() => undefined),
    undefined,
    { onError },
  );
  expect(reply).toEqual({ type: 'failed', reason: expect.stringContaining('removeAllContentTypeParsers') });
  expect(onError.mock.calls).toEqual([[CONSUMED]]);
});

it('if Fastify refuses the content type of copies, the sender names the remedy', async () => {
  const url = `${await serve(await inFastify(() => undefined)(nodeListener(handlerWith({}))))}/replication`;
  const remote = createHttpRemoteTopic({ cluster: 'b', topic: 'orders', peer: { url, token: 'token' } });
  const layouts = remote.layouts(new AbortController().signal)[Symbol.asyncIterator]();
  await expect(layouts.next()).rejects.toThrow('addContentTypeParser');
});

it('a fetch-style request whose body was read before the handler is reported', async () => {
  const onError = vi.fn();
  const headers = { authorization: 'Bearer token', 'content-type': 'application/json' };
  const request = new Request('http://localhost/', { method: 'POST', headers, body: '{}' });
  await request.json();
  expect((await handlerWith({ onError })(request)).status).toBe(500);
  expect(onError.mock.calls).toEqual([[CONSUMED]]);
});

it("the handler's size limit also holds for a parsed body", async () => {
  const reply = await exchange(inExpress(express.json()), undefined, { maxRequestBytes: 100 });
  expect(reply).toEqual({ type: 'failed', reason: expect.stringContaining('maxRequestBytes') });
});

it("layouts that exceed the limit of Express's parser together are sent apart, and only one that exceeds it alone fails", async () => {
  const cells = upTo(4_096).map((i) => ({ range: { start: i * 16, end: i * 16 + 15 }, entryBucketSplits: [] }));
  const small = upTo(500).map((i) => requestFor(`t${i}`));
  expect(
    await exchange(inExpress(express.json()), [...small, requestFor('large', 'a', { shape: { cells } })]),
  ).toMatchObject({
    results: [
      ...small.map(({ topic }) => ({ topic, state: { cluster: 'b' } })),
      { topic: 'large', error: { message: expect.stringContaining('raise the size limit') } },
    ],
  });
});
