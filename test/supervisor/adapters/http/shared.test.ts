/** Tests the requests that the topics of one cluster share, and the limits on size between two clusters. */
import {
  type CopyStore,
  createExchangeHandler,
  type RemoteTopic,
  type Send,
  type SendResult,
  writeEntry,
} from 'isthmus';
import { createHttpCluster, createHttpExchangeHandler, type HttpExchangeHandlerOptions } from 'isthmus/adapters/http';
import { memoryStorage } from 'isthmus/adapters/memory';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { formatCopyCall } from '../../../../src/supervisor/adapters/http/copy-messages.js';
import { brokerOn, upTo } from '../../../support/storage.js';

afterEach(() => void vi.useRealTimers());

const SOURCE = { segmentId: 0, createdAtMs: 1 };

async function connect(options: Partial<HttpExchangeHandlerOptions> = {}, maxEntryBytes = 100_000) {
  const broker = await brokerOn(memoryStorage(), { cluster: 'west', maxEntryBytes, pollMs: 60_000 });
  await broker.createTopic('orders');
  const handler = createHttpExchangeHandler({
    cluster: 'west',
    credentials: { east: 'token' },
    handler: createExchangeHandler(() => undefined),
    copies: (name) => broker.openTopic(name).copyStore(),
    ...options,
  });
  const fetch = vi.fn<typeof globalThis.fetch>((url, call) => handler(new Request(url, call)));
  const cluster = createHttpCluster({ name: 'west', url: 'http://west', token: 'token', fetch });
  const follow = async (topic: string) => {
    const stop = new AbortController();
    onTestFinished(() => stop.abort());
    const remote = (await cluster.openTopic(topic, { signal: stop.signal, onRecreated: () => undefined })).remote?.(
      'east',
    ) as RemoteTopic;
    return { remote, layouts: remote.layouts(stop.signal)[Symbol.asyncIterator]() };
  };
  const headers = { authorization: 'Bearer token', 'content-type': 'application/octet-stream' };
  const post = (body: Uint8Array) => fetch('http://west', { method: 'POST', headers, body: Buffer.from(body) });
  return { broker, fetch, follow, post };
}

async function resultsOf(
  remote: RemoteTopic,
  sizes: readonly number[],
  fields: Partial<Send> = {},
): Promise<SendResult[]> {
  const results: SendResult[] = [];
  const opened = await remote.open(SOURCE, 0, (result) => results.push(result));
  for (const [i, size] of sizes.entries()) {
    const buffers = writeEntry([{ payload: new Uint8Array(size) }], { producerName: 'p', publishTimeMs: 0 });
    if (opened.type === 'opened')
      opened.producer.send({
        position: { ledgerId: 0n, entryId: BigInt(i) },
        previous: undefined,
        buffers,
        checksum: 77,
        ...fields,
      });
  }
  await expect.poll(() => results.length, { interval: 5 }).toBe(sizes.length);
  return results;
}

it('200 topics share one request for their layouts, one for their watermarks, and one long poll', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const { broker, fetch, follow } = await connect();
  for (const i of upTo(200)) await broker.createTopic(`t${i}`);
  const topics = await Promise.all(upTo(200).map((i) => follow(`t${i}`)));
  await Promise.all(topics.map(({ layouts }) => layouts.next()));
  await Promise.all(topics.map(({ remote }) => remote.watermark(SOURCE, 0)));
  expect(fetch).toHaveBeenCalledTimes(2);
  const changes = topics.map(({ layouts }, i) => layouts.next().then(({ value }) => [i, value?.active.length]));
  for (const _ of upTo(20)) await vi.advanceTimersByTimeAsync(1_000).then(() => new Promise(setImmediate));
  expect(fetch.mock.calls.length - 2).toBeOneOf([3, 4]);
  await broker.openTopic('t150').split(0);
  await vi.advanceTimersByTimeAsync(500);
  expect(await Promise.race(changes)).toEqual([150, 2]);
});

it('the long poll of a sender that watches one topic ends after five seconds, on a timer that cannot be collected', async () => {
  const { broker, post } = await connect();
  const { epoch, active } = await broker.openTopic('orders').loadLayout();
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const statuses: number[] = [];
  void post(formatCopyCall('orders', { type: 'layout', epoch, createdAtMs: active[0]?.createdAtMs })).then(
    ({ status }) => statuses.push(status),
  );
  for (const _ of upTo(7)) await new Promise(setImmediate).then(() => vi.advanceTimersByTimeAsync(1_000));
  expect(statuses).toEqual([204]);
});

it('a topic that the destination lacks gets status 404, and does not disturb the topics that share its request', async () => {
  const { follow, post } = await connect();
  const topics = [await follow('missing'), await follow('orders'), await follow('x'.repeat(300))];
  const reason = { message: expect.stringContaining('answer 404 unknownTopic') };
  expect(await Promise.allSettled(topics.map(({ layouts }) => layouts.next()))).toMatchObject([
    { reason },
    { status: 'fulfilled' },
    { reason },
  ]);
  expect((await post(formatCopyCall('missing', { type: 'watermark', source: SOURCE, segmentId: 0 }))).status).toBe(404);
});

it.each([
  ['a header of more than 1 MiB', `[${'{},'.repeat(400_000)}{}]`, 'expected at most 1048576'],
  [
    'too many questions',
    JSON.stringify({ type: 'questions', questions: Array(251).fill({}) }),
    'a list of at most 250',
  ],
  ['a wait of an hour', JSON.stringify({ type: 'watch', topics: [], waitMs: 3_600_000 }), 'waitMs is 3600000'],
  ['a watched topic without a tag', JSON.stringify({ type: 'watch', topics: [['a']], waitMs: 0 }), 'a name and a tag'],
])('a request with %s gets status 400', async (_, header, rule) => {
  const length = Buffer.alloc(4);
  length.writeUInt32BE(header.length);
  const answer = await (await connect()).post(Buffer.concat([length, Buffer.from(header)]));
  expect([answer.status, await answer.text()]).toEqual([400, expect.stringContaining(rule)]);
});

it.each([
  [{}, 6_000_000, 6_000_000],
  [{ maxCopyBytes: 50_000 }, 100_000, 47_952],
])(
  'a sender takes its largest entry from a handler with the options %j and a broker that stores %i bytes',
  async (options, stored, limit) => {
    const { remote, layouts } = await (await connect(options, stored)).follow('orders');
    await layouts.next();
    expect(remote.maxEntryBytes).toBe(limit);
  },
);

it('a sender makes its requests as small as the handler needs, and names the option if one entry is too large', async () => {
  const { remote } = await (await connect({ maxCopyBytes: 20_000 })).follow('orders');
  const refusal = { type: 'tooLarge', reason: expect.stringMatching(/destination refuses.*`maxCopyBytes`/) };
  expect(await resultsOf(remote, [9_000, 9_000, 9_000, 9_000, 30_000])).toEqual([
    ...Array(4).fill({ type: 'stored' }),
    refusal,
  ]);
  expect(await remote.watermark(SOURCE, 0)).toEqual({
    type: 'known',
    last: null,
    floors: [],
    watermark: { ledgerId: 0n, entryId: 3n },
    checksum: 77,
    stamp: [0, expect.any(Number)],
  });
});

it('a sender gets the last stored send, which an incomplete chunked message hides from the watermark', async () => {
  const { remote } = await (await connect()).follow('orders');
  await resultsOf(remote, [1, 1], { completeTo: null, incomplete: [{ ledgerId: 0n, entryId: 0n }] });
  expect(await remote.watermark(SOURCE, 0)).toEqual({
    type: 'known',
    floors: [],
    last: { position: { ledgerId: 0n, entryId: 1n }, checksum: 77 },
    stamp: [0, expect.any(Number)],
  });
});

it('a sender gets the cause if the destination cannot write', async () => {
  const store = (await (await brokerOn(memoryStorage())).createTopic('orders')).copyStore();
  const full: CopyStore = { ...store, update: () => Promise.reject(new Error('No space left on device\nat line 7')) };
  const { remote } = await (await connect({ copies: () => full })).follow('orders');
  const reason = 'answer 500 internal: the store of topic "orders" has failed here: No space left on device';
  expect(await resultsOf(remote, [1])).toEqual([{ type: 'ambiguous', reason }]);
});

it('a store that never answers fails alone, and the topic that shares its request gets its layout', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const store = (await (await brokerOn(memoryStorage())).createTopic('orders')).copyStore();
  const stuck: CopyStore = {
    ...store,
    layouts: () => ({ [Symbol.asyncIterator]: () => ({ next: () => new Promise(() => undefined) }) }),
  };
  const { follow } = await connect({ copies: (name) => (name === 'stuck' ? stuck : store) });
  const results = Promise.allSettled(
    [await follow('stuck'), await follow('orders')].map(({ layouts }) => layouts.next()),
  );
  for (const _ of upTo(12)) await new Promise(setImmediate).then(() => vi.advanceTimersByTimeAsync(1_000));
  const reason = { message: expect.stringContaining('has failed here: no answer within 8 s') };
  expect(await results).toMatchObject([{ reason }, { status: 'fulfilled' }]);
});

it.each([
  ['the header of one request', {}, 60],
  ['the room beside the largest entry', { maxCopyBytes: 20_000 }, 1],
])('sends are stored although their lists of incomplete messages exceed %s', async (_, options, count) => {
  const { remote } = await (await connect(options)).follow('orders');
  const incomplete = upTo(1_000).map((i) => ({ ledgerId: 2n ** 62n, entryId: BigInt(i) }));
  const results = await resultsOf(remote, Array(count).fill(1), { completeTo: null, incomplete });
  expect(results).toEqual(Array(count).fill({ type: 'stored' }));
});
