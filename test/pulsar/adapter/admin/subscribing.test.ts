/** No request may create a subscription at the start of a terminated segment without entries, because the broker then blocks it. */
import { describe, expect, it } from 'vitest';
import { PulsarAdmin, pulsarTopicAdmin, restoreSegments, topicRequests } from '../../../../src/pulsar/adapter/index.js';
import { serve } from '../../../support/http.js';

const TOPIC = 'topic://t/n/x';
const ENDED = { terminated: true, storageSize: 0, subscriptions: {} };

/** A topic with one segment. `own` is what the segment reports, or a status. `isServed` is false if the topic's statistics lack it. */
async function brokerWith(own: object | number, { isServed = true, state = 'ACTIVE' } = {}) {
  const puts: string[] = [];
  const sealed = state === 'ACTIVE' ? -1 : 1;
  const range = { hashRange: { start: 0, end: 0xffff }, createdAtEpoch: 0, createdAtMs: 1 };
  const segment = { segmentId: 0, ...range, state, sealedAtEpoch: sealed, sealedAtMs: sealed };
  const child = {
    ...segment,
    segmentId: 1,
    state: 'ACTIVE',
    sealedAtEpoch: -1,
    sealedAtMs: -1,
    parentIds: [0],
    createdAtEpoch: 1,
  };
  const segments = state === 'ACTIVE' ? { 0: segment } : { 0: { ...segment, childIds: [1] }, 1: child };
  const served = isServed && typeof own === 'object' ? { ...own, ownerBroker: 'one' } : {};
  const answers: Record<string, object | number> = {
    '': { epoch: 1, nextSegmentId: 2, segments },
    '/stats': {
      layout: { segments: { 0: { state, ...served } } },
      subscriptions: { app: { type: 'STREAM', uncoveredSegmentIds: [] } },
    },
    '/segments/0/stats': own,
  };
  const url = await serve(({ method, url: path = '' }, response) => {
    const suffix = path.replace('/admin/v2/scalable/t/n/x', '');
    if (method === 'PUT') puts.push(suffix);
    const answer = method === 'PUT' ? 204 : (answers[suffix] ?? 404);
    response
      .writeHead(typeof answer === 'number' ? answer : 200)
      .end(JSON.stringify(typeof answer === 'number' ? { reason: `status ${answer}` } : answer));
  });
  return { url, admin: new PulsarAdmin({ urls: [url] }), puts };
}

type Broker = Awaited<ReturnType<typeof brokerWith>>;
const attributes = { properties: {}, policies: {}, subscriptions: { app: 'STREAM' } };

describe.each<[string, (broker: Broker) => Promise<unknown> | undefined]>([
  ['putSubscription', ({ admin }) => admin.putSubscription(TOPIC, 'app')],
  ['ensureSubscription', ({ admin }) => topicRequests(admin, TOPIC).ensureSubscription('app').catch(String)],
  ['restoreSegments', ({ admin }) => restoreSegments(admin, TOPIC)],
  [
    'addAttributes',
    ({ url }) =>
      pulsarTopicAdmin({ urls: [url] }).addAttributes?.(
        { tenant: 't', namespace: 'n', name: 'x' },
        'scalable',
        attributes,
        new AbortController().signal,
      ),
  ],
])('%s', (_, call) => {
  it.each<[string, object | number, boolean]>([
    ['is terminated and empty', ENDED, true],
    ['is terminated and empty, and was not served a moment before', ENDED, false],
    ['does not report its statistics', 503, false],
  ])('no subscription is created while an active segment %s', async (_, own, isServed) => {
    const broker = await brokerWith(own, { isServed });
    await call(broker);
    expect(broker.puts).toEqual([]);
  });

  it.each<[string, object | number]>([
    ['is not terminated', { ...ENDED, terminated: false }],
    ['has entries', { ...ENDED, storageSize: 10 }],
    ['has the subscription already', { ...ENDED, subscriptions: { app: {} } }],
    ['lacks its Pulsar topic', 404],
  ])('the subscription is created if the active segment %s', async (_, own) => {
    const broker = await brokerWith(own);
    await call(broker);
    expect(broker.puts).toContainEqual(expect.stringMatching(/^\/subscriptions\/app\?type=/));
  });
});

it('a consumer starts at the end of an empty sealed segment, and waits while that segment is active', async () => {
  const startsAtEnd = async (own: object, state: string) =>
    topicRequests((await brokerWith(own, { state })).admin, TOPIC).isSealedEmpty?.(0, 'app');
  expect(await startsAtEnd(ENDED, 'SEALED')).toBe(true);
  expect(await startsAtEnd({ ...ENDED, storageSize: 10 }, 'SEALED')).toBe(false);
  expect(await startsAtEnd({ ...ENDED, terminated: false }, 'ACTIVE')).toBe(false);
  expect(await startsAtEnd({ ...ENDED, subscriptions: { app: {} } }, 'ACTIVE')).toBe(false);
  await expect(startsAtEnd(ENDED, 'ACTIVE')).rejects.toThrow('segment 0 is active, but terminated and empty');
});

it('attributes stay missing if the statistics of a topic are no JSON', async () => {
  const url = await serve((_, response) => void response.end('<html>'));
  const topic = { tenant: 't', namespace: 'n', name: 'x' };
  const { signal } = new AbortController();
  expect(await pulsarTopicAdmin({ urls: [url] }).addAttributes?.(topic, 'scalable', attributes, signal)).toEqual({
    type: 'incomplete',
    reason: expect.stringContaining('invalid answer to scalable/t/n/x/stats'),
    missing: attributes,
  });
});

it('statistics of another form are refused with the member that does not fit, whatever its name', async () => {
  const text = '{"subscriptions":{"__proto__":{"segments":{"0":{"msgBacklog":-1}}}}}';
  const url = await serve((_, response) => void response.end(text));
  expect(await new PulsarAdmin({ urls: [url] }).subscriptions(TOPIC)).toEqual({
    type: 'unavailable',
    reason: expect.stringContaining('subscriptions.__proto__.segments.0.msgBacklog is -1'),
  });
});
