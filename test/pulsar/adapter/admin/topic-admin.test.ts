/** Tests look-ups of topics, and calls that create them, against local servers with the answers of Pulsar 5.0.1. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { createLayout, formatLayout } from '../../../../src/modules/layout/index.js';
import { type AdminOptions, pulsarTopicAdmin } from '../../../../src/pulsar/adapter/admin/index.js';
import type { Creation } from '../../../../src/supervisor/core/topic-creation/index.js';
import type { TopicLookUps, TopicName } from '../../../../src/supervisor/ports/index.js';
import { serve } from '../../../support/http.js';

const { signal } = new AbortController();
const topic: TopicName = { tenant: 't', namespace: 'n', name: 'x' };

/**
 * Starts a server that answers each request with `status` and `body`, or closes the connection if there is no status. It records
 * each request as `METHOD PATH BODY`.
 */
async function answering(status?: number | ((call: string) => number), body: unknown = '') {
  const calls: string[] = [];
  const url = await serve((request, response) => {
    let sent = '';
    request.on('data', (piece: Buffer) => {
      sent += piece.toString();
    });
    request.on('end', () => {
      const call = `${request.method} ${request.url?.replace('/admin/v2/', '')} ${sent}`.trim();
      calls.push(call);
      if (status === undefined) request.socket.destroy();
      else {
        const told = typeof body === 'function' ? body(call) : body;
        response.writeHead(typeof status === 'number' ? status : status(call));
        response.end(typeof told === 'string' ? told : JSON.stringify(told));
      }
    });
  });
  return { url, calls };
}

function adminOf(urls: readonly string[], options: Partial<AdminOptions> = {}) {
  return pulsarTopicAdmin({ urls, ...options });
}

const layout = formatLayout(createLayout({ segments: 3, nowMs: 0 }));
const reason = (text: string) => ({ reason: text });

type LookUp = (lookUps: TopicLookUps, named?: TopicName) => Promise<unknown>;
const LOOK_UPS: Readonly<Record<string, LookUp>> = {
  namespace: (lookUps, named = topic) => lookUps.namespace(named, signal),
  partitions: (lookUps, named = topic) => lookUps.partitions(named, signal),
  names: (lookUps, named = topic) => lookUps.names(named, signal),
  segments: (lookUps, named = topic) => lookUps.segments(named, signal),
  segment: (lookUps, named = topic) => lookUps.segment(named, { segmentId: 7, start: 0 }, signal),
};

const found = (value: unknown) => ({ type: 'found', value });
const MISSING = { type: 'missing' };
const failed = (failure: string) => ({ type: 'failed', failure });

describe('pulsarTopicAdmin: look-ups', () => {
  it.each<[keyof typeof LOOK_UPS, string, number, unknown, object]>([
    ['namespace', 'GET namespaces/t/n', 200, { bundles: {} }, found(true)],
    ['namespace', 'GET namespaces/t/n', 404, reason('Namespace does not exist'), MISSING],
    ['namespace', 'GET namespaces/t/n', 404, reason('Tenant not found'), MISSING],
    ['namespace', 'GET namespaces/t/n', 404, '<html><h2>HTTP ERROR 404 Not Found</h2></html>', failed('refused')],
    ['partitions', 'GET persistent/t/n/x/partitions', 200, { partitions: 3, deleted: false }, found(3)],
    ['partitions', 'GET persistent/t/n/x/partitions', 200, { partitions: 0, deleted: false }, found(0)],
    ['partitions', 'GET persistent/t/n/x/partitions', 200, { partitions: 3, deleted: true }, failed('unclear')],
    ['partitions', 'GET persistent/t/n/x/partitions', 200, { partitions: '3' }, failed('unclear')],
    ['partitions', 'GET persistent/t/n/x/partitions', 404, reason('Topic persistent://t/n/x not found'), MISSING],
    [
      'partitions',
      'GET persistent/t/n/x/partitions',
      404,
      reason('Topic persistent://t/n/xx not found'),
      failed('refused'),
    ],
    ['partitions', 'GET persistent/t/n/x/partitions', 404, reason('Namespace not found'), failed('refused')],
    ['names', 'GET namespaces/t/n/topics?mode=ALL', 404, reason('Namespace does not exist'), MISSING],
    [
      'names',
      'GET namespaces/t/n/topics?mode=ALL',
      200,
      ['persistent://t/n/x-partition-0', 'persistent://t/nn/x', 'non-persistent://t/n/x', 'persistent://t/n/ä b'],
      found(['x-partition-0', 'ä b']),
    ],
    [
      'segments',
      'GET scalable/t/n/x',
      200,
      layout,
      found([0, 1, 2].map((segmentId) => ({ segmentId, start: segmentId * 0x5555 }))),
    ],
    ['segments', 'GET scalable/t/n/x', 200, { ...layout, deleted: true }, failed('unclear')],
    ['segments', 'GET scalable/t/n/x', 404, reason('Scalable topic not found: topic://t/n/x'), MISSING],
    ['segments', 'GET scalable/t/n/x', 404, reason('Scalable topic not found: topic://t/n/x2'), failed('refused')],
    ['segments', 'GET scalable/t/n/x', 500, reason('Scalable topic not found: topic://t/n/x'), failed('unavailable')],
    ['segment', 'GET scalable/t/n/x/segments/7/stats', 200, { terminated: false }, found(true)],
    [
      'segment',
      'GET scalable/t/n/x/segments/7/stats',
      404,
      reason('Segment topic not found: segment://t/n/x/0000-7fff-7'),
      MISSING,
    ],
    [
      'segment',
      'GET scalable/t/n/x/segments/7/stats',
      404,
      reason('Segment 7 not found in scalable topic topic://t/n/x'),
      failed('refused'),
    ],
  ])(
    'the look-up %s sends %s, and the answer %i %j leads to the result %j',
    async (lookUp, call, status, body, expected) => {
      const { url, calls } = await answering(status, body);
      expect(await LOOK_UPS[lookUp]?.(adminOf([url]).lookUps)).toMatchObject(expected);
      expect(calls).toEqual([call]);
    },
  );

  it('without permission to read a namespace, its existence is checked by listing its topics, if that is permitted', async () => {
    for (const [status, expected] of [
      [200, found(true)],
      [401, failed('unauthorized')],
      [404, failed('unauthorized')],
      [500, failed('unauthorized')],
    ] as const) {
      const url = await serve((request, response) => {
        const isList = request.url?.endsWith('/topics?mode=ALL');
        response.writeHead(isList ? status : 403).end(isList && status === 200 ? '[]' : '{"reason":"no"}');
      });
      expect(await LOOK_UPS.namespace?.(adminOf([url]).lookUps)).toMatchObject(expected);
    }
  });

  const arbFailure = fc.record({
    lookUp: fc.constantFrom(...Object.keys(LOOK_UPS)),
    status: fc.constantFrom(400, 401, 403, 404, 406, 408, 409, 412, 429, 500, 502, 503, 504),
    body: fc.constantFrom(
      '',
      '<html>Not Found</html>',
      '{}',
      'null',
      '{"reason":"not found"}',
      '{"reason":"Unauthorized"}',
    ),
  });

  it('a look-up reports a topic as missing only if the broker states that it does not exist', async () => {
    const law = async ({ lookUp, status, body }: { lookUp: string; status: number; body: string }) => {
      const { url } = await answering(status, body);
      const failure =
        status === 401 || status === 403
          ? 'unauthorized'
          : [408, 429].includes(status) || status >= 500
            ? 'unavailable'
            : 'refused';
      expect(await LOOK_UPS[lookUp]?.(adminOf([url]).lookUps)).toMatchObject(failed(failure));
    };
    await fc.assert(fc.asyncProperty(arbFailure, law), { numRuns: 60, seed: 404 });
  });

  it('a topic look-up fails over to the next admin URL if it gets no response, and returns `timedOut` on timeout', async () => {
    const [dead, living] = [await answering(), await answering(200, { partitions: 1, deleted: false })];
    expect(await LOOK_UPS.partitions?.(adminOf([dead.url, living.url]).lookUps)).toEqual(found(1));
    expect(await LOOK_UPS.partitions?.(adminOf([dead.url]).lookUps)).toMatchObject(failed('unavailable'));
    const silent = await serve(() => undefined);
    expect(await LOOK_UPS.partitions?.(adminOf([silent], { timeoutMs: 50 }).lookUps)).toMatchObject(failed('timedOut'));
  });

  it('a scalable topic with special characters in its name is looked up in the list of topics, because brokers do not decode such names', async () => {
    const odd = { ...topic, name: 'ä b' };
    const { url, calls } = await answering(200, ['topic://t/n/ä', 'topic://t/n/ä b']);
    expect(await LOOK_UPS.segments?.(adminOf([url]).lookUps, odd)).toMatchObject(failed('unsupported'));
    expect(await LOOK_UPS.segments?.(adminOf([url]).lookUps, { ...odd, name: 'b ä' })).toEqual(MISSING);
    expect(calls).toEqual(['GET scalable/t/n', 'GET scalable/t/n']);
    const { create } = adminOf([url]);
    const creation: Creation = { type: 'createScalable', starts: [0], segments: 1 };
    expect(await create(odd, creation, signal)).toMatchObject({ type: 'refused' });
    expect(calls).toHaveLength(2);
  });

  it('look-ups send topic names with special characters unencoded, and refuse names that would change the path of the request', async () => {
    const { url, calls } = await answering(404);
    await LOOK_UPS.segments?.(adminOf([url]).lookUps, { ...topic, name: 'a:b=c,d@e' });
    expect(calls).toEqual(['GET scalable/t/n/a:b=c,d@e']);
    for (const name of ['', '.', '..', 'a/b', '../../x']) {
      for (const lookUp of [LOOK_UPS.partitions, LOOK_UPS.segment]) {
        // A look-up may throw synchronously or reject. The async wrapper turns both into a rejection.
        const asked = async () => lookUp?.(adminOf([url]).lookUps, { ...topic, name });
        await expect(asked()).rejects.toMatchObject({ code: 'invalidArgument' });
      }
    }
    expect(calls).toHaveLength(1);
  });
});

const CREATIONS: readonly [string, Creation][] = [
  ['PUT persistent/t/n/x', { type: 'createPlain' }],
  ['PUT persistent/t/n/x/partitions 3', { type: 'createPartitioned', partitions: 3 }],
  ['POST persistent/t/n/x/createMissedPartitions', { type: 'completePartitions' }],
  ['POST persistent/t/n/x/partitions 5', { type: 'expandPartitions', partitions: 5 }],
  ['PUT scalable/t/n/x?numInitialSegments=2 {}', { type: 'createScalable', starts: [0, 0x4000, 0x8000], segments: 2 }],
  [
    // The requested layout has three segments of equal width, so the create request needs only the segment count.
    'PUT scalable/t/n/x?numInitialSegments=3 {}',
    { type: 'createScalable', starts: [0, 0x5555, 0xaaaa], segments: 1 },
  ],
  [
    // The layout has 2,048 segments, but the create request is capped at 1,024, because more would stall the broker.
    'PUT scalable/t/n/x?numInitialSegments=1024 {}',
    { type: 'createScalable', starts: Array.from({ length: 2_048 }, (_, i) => i * 32), segments: 1_024 },
  ],
];

describe('pulsarTopicAdmin: creating calls', () => {
  it.each(CREATIONS)('the request %s is sent exactly once, whatever the broker answers', async (call, creation) => {
    for (const [status, type] of [
      [204, 'done'],
      [409, 'conflict'],
      [400, 'refused'],
      [401, 'refused'],
      [403, 'refused'],
      [404, 'refused'],
      [412, 'refused'],
      [422, 'refused'],
      [429, 'failed'],
      [500, 'failed'],
      [503, 'failed'],
      [undefined, 'failed'],
    ] as const) {
      const [one, other] = [await answering(status), await answering(204)];
      expect(await adminOf([one.url, other.url]).create(topic, creation, signal)).toMatchObject({ type });
      expect([one.calls, other.calls]).toEqual([[call], []]);
    }
  });

  it('a request to create a topic goes to the admin URL that answered the last topic look-up', async () => {
    const [dead, living] = [await answering(), await answering(404)];
    const { lookUps, create } = adminOf([dead.url, living.url]);
    await lookUps.partitions(topic, signal);
    await create(topic, { type: 'createPlain' }, signal);
    expect(living.calls.at(-1)).toBe('PUT persistent/t/n/x');
    expect(dead.calls).toEqual(['GET persistent/t/n/x/partitions']);
  });

  it('policies that are not set, and the subscriptions of replicators, readers and the broker, are not copied to a new topic', async () => {
    const subscriptions = {
      app: { durable: true },
      reader: { durable: false },
      'isthmus.west': { durable: true },
      __compaction: { durable: true },
    };
    const told: Readonly<Record<string, unknown>> = {
      properties: { owner: 'team' },
      stats: { subscriptions },
      messageTTL: 600,
      backlogQuotaMap: {},
      subscriptionTypesEnabled: [],
    };
    const { url } = await answering(200, (call: string) => told[call.split('/').at(-1) ?? ''] ?? '');
    expect(await adminOf([url]).lookUps.attributes(topic, 'plain', signal)).toEqual(
      found({ properties: { owner: 'team' }, policies: { messageTTL: 600 }, subscriptions: { app: '' } }),
    );
  });

  it('if some properties, policies or subscriptions cannot be copied to a new topic, the result lists them', async () => {
    const attributes = {
      properties: { owner: 'team' },
      policies: { messageTTL: 60, retention: { retentionTimeInMinutes: 5 } },
      subscriptions: { 'app/1': '', jobs: '' },
    };
    const { url, calls } = await answering((call) => (/retention|jobs/.test(call) ? 403 : 204), reason('not allowed'));
    expect(await adminOf([url]).create(topic, { type: 'createPlain' }, signal, attributes)).toEqual({
      type: 'incomplete',
      reason: 'subscription jobs: not allowed; retention: not allowed',
      missing: { properties: {}, policies: { retention: attributes.policies.retention }, subscriptions: { jobs: '' } },
    });
    const earliest = '{"ledgerId":-1,"entryId":-1,"partitionIndex":-1}';
    expect(calls).toEqual([
      'PUT persistent/t/n/x',
      `PUT persistent/t/n/x/subscription/app%252F1 ${earliest}`,
      `PUT persistent/t/n/x/subscription/jobs ${earliest}`,
      'POST persistent/t/n/x/messageTTL?messageTTL=60 60',
      'POST persistent/t/n/x/retention {"retentionTimeInMinutes":5}',
      'PUT persistent/t/n/x/properties {"owner":"team"}',
    ]);
  });

  it.each([409, 500])(
    'a subscription is requested again if status %i says that the controller is moving',
    async (status) => {
      const statuses = [status, status];
      const { url, calls } = await answering(
        (call) => (call.startsWith('GET') ? 200 : (statuses.shift() ?? 204)),
        (call: string) => (call.startsWith('GET') ? {} : reason('This broker is not the leader')),
      );
      const attributes = { properties: {}, policies: {}, subscriptions: { app: 'STREAM' } };
      expect(await adminOf([url]).addAttributes?.(topic, 'scalable', attributes, signal)).toEqual({ type: 'done' });
      expect(calls).toEqual([
        'GET scalable/t/n/x/stats',
        ...Array(3).fill('PUT scalable/t/n/x/subscriptions/app?type=STREAM'),
      ]);
    },
  );
});
