/** Tests how entries are sent to another cluster over HTTP. */
import { createExchangeHandler, createLayout, type SendResult, writeEntry } from 'isthmus';
import { createHttpExchangeHandler, createHttpRemoteTopic } from 'isthmus/adapters/http';
import { MemoryTopic } from 'isthmus/adapters/memory';
import { testRemoteTopic } from 'isthmus/testing';
import { expect, it } from 'vitest';
import { copiesOverHttp } from '../../../support/copies-over-http.js';
import { newTopic, remoteSetup } from '../../../support/memory-suites.js';

testRemoteTopic(() => {
  const topic = newTopic();
  return { ...remoteSetup({}, topic), ...copiesOverHttp(topic.copyStore()) };
}, it);

it('a remote topic that was recreated with the same epoch accepts no entries until the replicator has its new layout', async () => {
  const topicAt = (nowMs: number) =>
    new MemoryTopic({ cluster: 'a', layout: createLayout({ segments: nowMs, nowMs }) });
  const store = topicAt(1).copyStore();
  const { remote } = copiesOverHttp(store);
  const layouts = remote.layouts(new AbortController().signal)[Symbol.asyncIterator]();
  await layouts.next();
  const sent = Promise.withResolvers<SendResult>();
  const open = (segmentId: number) => remote.open({ segmentId, createdAtMs: 0 }, 0, sent.resolve);
  const opened = await open(0);
  Object.assign(store, topicAt(2).copyStore());
  const buffers = writeEntry([{ payload: Uint8Array.of(1) }], { producerName: 'p', publishTimeMs: 1 });
  if (opened.type === 'opened')
    opened.producer.send({ position: { ledgerId: 1n, entryId: 0n }, previous: undefined, buffers });
  const refusal = { type: 'unavailable', reason: 'the topic was deleted and created again' };
  expect([await sent.promise, await open(1)]).toEqual([refusal, refusal]);
  expect((await layouts.next()).value.active).toHaveLength(2);
  expect(await open(1)).toMatchObject({ type: 'opened' });
});

const handlerOptions = {
  cluster: 'west',
  credentials: { east: 'token' },
  handler: createExchangeHandler(() => undefined),
};
const handler = createHttpExchangeHandler({
  ...handlerOptions,
  copies: (topic) => (topic === 'orders' ? newTopic().copyStore() : undefined),
});

it.each([
  ['a wrong token', { token: 'other' }, handler, 'unauthorized', 'a bearer token of a peer is needed'],
  ['an unknown topic', { topic: 'bills' }, handler, 'unavailable', 'there is no topic "bills" here'],
  ['no option `copies`', {}, createHttpExchangeHandler(handlerOptions), 'unavailable', 'set `copies`'],
])(
  'if a producer cannot be opened over HTTP because of %s, the result contains this reason',
  async (_, change, answer, type, reason) => {
    const { topic = 'orders', token = 'token' }: { topic?: string; token?: string } = change;
    const fetch = async (url: string | URL | Request, call?: RequestInit) => answer(new Request(url, call));
    const remote = createHttpRemoteTopic({ cluster: 'west', topic, peer: { url: 'http://west', token }, fetch });
    const opened = await remote.open({ segmentId: 0, createdAtMs: 0 }, 0, () => undefined);
    expect(opened).toMatchObject({ type, reason: expect.stringContaining(reason) });
  },
);

it.each([
  ['fetch failed: connect ECONNREFUSED', new TypeError('fetch failed', { cause: new Error('connect ECONNREFUSED') })],
  ['no answer within 10 s', new DOMException('The operation was aborted due to timeout', 'TimeoutError')],
])(
  'if a layout cannot be read over HTTP, the error names the cluster, its address and the cause: %s',
  async (cause, error) => {
    const fetch = () => Promise.reject(error);
    const peer = { url: 'http://localhost:7002', token: 'token' };
    const layouts = createHttpRemoteTopic({ cluster: 'west', topic: 'orders', peer, fetch }).layouts(
      AbortSignal.any([]),
    );
    const message = `the layout of west could not be read from localhost:7002: ${cause}`;
    await expect(layouts[Symbol.asyncIterator]().next()).rejects.toThrow(message);
  },
);

const lane = { topic: 'orders', source: { segmentId: 0, createdAtMs: 0 }, segmentId: 0, producer: 'p' };

function copyRequest(header: object, ...entries: Buffer[]): Request {
  const text = Buffer.from(JSON.stringify(header));
  const length = Buffer.alloc(4);
  length.writeUInt32BE(text.length);
  return new Request('http://west', {
    method: 'POST',
    headers: { authorization: 'Bearer token', 'content-type': 'application/octet-stream' },
    body: Buffer.concat([length, text, ...entries]),
  });
}

it.each([
  [{ ...lane, type: 'read' }, 'type is "read": expected layout, watermark, open, store or close'],
  [{ ...lane, type: 'open', segmentId: -1 }, 'segmentId is -1: must be a safe integer of 0 or more'],
  [
    { ...lane, type: 'store', sends: [{ position: '7:x' }] },
    'length is undefined: must be a safe integer of 0 or more',
  ],
  [{ ...lane, type: 'store', sends: [{ position: '7:x', length: 0 }] }, 'source position "7:x"'],
  [{ ...lane, type: 'store', sends: [{ position: '7:1', length: 9 }] }, '9 bytes, the sum of lengths'],
])(
  'an invalid request to copy entries over HTTP gets status 400, and the error names the invalid value: %j',
  async (header, message) => {
    const answer = await handler(copyRequest(header));
    expect(answer.status).toBe(400);
    expect(await answer.json()).toMatchObject({ error: { message: expect.stringContaining(message) } });
  },
);

it.each([
  [413, {}],
  [200, { maxCopyBytes: 10 * 1024 * 1024 }],
])('a request with an entry of 9 MiB gets status %i from a handler with the options %j', async (status, limit) => {
  const entry = Buffer.alloc(9 * 1024 * 1024);
  const header = { ...lane, type: 'store', sends: [{ position: '7:1', length: entry.length }] };
  const limited = createHttpExchangeHandler({ ...handlerOptions, ...limit, copies: () => newTopic().copyStore() });
  expect((await limited(copyRequest(header, entry))).status).toBe(status);
});

it('an answer of more than 64 MiB is refused without reading it', async () => {
  const fetch = async () => new Response('{}', { headers: { 'content-length': String(2 ** 26 + 1) } });
  const remote = createHttpRemoteTopic({
    cluster: 'west',
    topic: 'orders',
    peer: { url: 'http://west', token: 'token' },
    fetch,
  });
  const answer = await remote.watermark({ segmentId: 0, createdAtMs: 0 }, 0);
  expect(answer).toEqual({ type: 'unavailable', reason: 'the answer is longer than 67108864 bytes' });
});
