/** Tests the calls of the admin REST against a local server with the answers of Pulsar 5.0.1. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { describe, expect, it } from 'vitest';
import { PulsarAdmin } from '../../../../src/pulsar/adapter/admin/index.js';
import { refusal } from '../../../support/expect.js';
import { serve } from '../../../support/http.js';

interface Seen {
  readonly call: string;
  readonly body: string;
  readonly authorization: string | undefined;
}

/** Starts a server that gives every request the same answer, and records the requests. */
async function answering(status: number, body: unknown = '', headers: Record<string, string> = {}) {
  const seen: Seen[] = [];
  const url = await serve((request, response) => {
    void textOf(request).then((sent) => {
      const { method, url, headers: given } = request;
      seen.push({
        call: `${method} ${url?.replace('/admin/v2/', '')}`,
        body: sent,
        authorization: given.authorization,
      });
      answer(response, status, body, headers);
    });
  });
  return { url, seen };
}

function answer(response: ServerResponse, status: number, body: unknown, headers: Record<string, string> = {}): void {
  response.writeHead(status, headers);
  response.end(typeof body === 'string' ? body : JSON.stringify(body));
}

async function textOf(request: IncomingMessage): Promise<string> {
  let text = '';
  for await (const piece of request) text += piece;
  return text;
}

const TRACE = '\n --- An unexpected error occurred in the server ---\n\nMessage: ';

/** A failure in the broker's form: the message, followed by a stack trace. */
function wrapped(message: string, cause = ''): object {
  const trace = `java.lang.RuntimeException: ${message}\n\tat a.B.c(B.java:1)${cause && `\nCaused by: a.E: ${cause}`}`;
  return { reason: `${TRACE}${message}\n\nStacktrace:\n\n${trace}\n` };
}

const UNAUTHORIZED = `<html>
<head><title>Error 401 Authentication required</title></head>
<body><h2>HTTP ERROR 401 Authentication required</h2></body>
</html>`;

describe('PulsarAdmin: requests', () => {
  it('the admin client sends at most 16 concurrent requests to the broker', async () => {
    const held: ServerResponse[] = [];
    const groups: number[] = [];
    const answerAll = () => {
      groups.push(held.length);
      for (const response of held.splice(0)) answer(response, 200, []);
    };
    const url = await serve((_, response) => {
      if (held.push(response) === 16) setTimeout(answerAll, 50);
    });
    const admin = new PulsarAdmin({ urls: [url] });
    await Promise.all(Array.from({ length: 48 }, (_, i) => admin.scalableTopics(`t/n${i}`)));
    expect(groups).toEqual([16, 16, 16]);
  });

  it('identical admin reads share a queued request, but never one in flight, whose response could be stale', async () => {
    const held: ServerResponse[] = [];
    const paths: string[] = [];
    const url = await serve(({ url: path = '' }, response) => {
      paths.push(path.slice(path.lastIndexOf('/') + 1));
      if (paths.length > 16) answer(response, 200, ['new']);
      else if (held.push(response) === 16) setTimeout(() => held.map((one) => answer(one, 200, ['old'])), 50);
    });
    const admin = new PulsarAdmin({ urls: [url] });
    const sent = Array.from({ length: 16 }, (_, i) => admin.scalableTopics(i === 0 ? 't/n' : `t/n${i}`));
    await new Promise((resolve) => setImmediate(resolve));
    await new Promise((resolve) => setImmediate(resolve));
    const waiting = [admin.scalableTopics('t/n'), admin.scalableTopics('t/n'), admin.scalableTopics('t/other')];
    expect(await Promise.all(sent)).toEqual(Array(16).fill({ type: 'ok', value: ['old'] }));
    expect(await Promise.all(waiting)).toEqual(Array(3).fill({ type: 'ok', value: ['new'] }));
    expect(paths.slice(16)).toEqual(['n', 'other']);
  });

  it('identical admin reads of one turn of the event loop share a request, and changes do not', async () => {
    const { url, seen } = await answering(200, []);
    const admin = new PulsarAdmin({ urls: [url] });
    await Promise.all([admin.scalableTopics('t/n'), Promise.resolve().then(() => admin.scalableTopics('t/n'))]);
    await Promise.all([admin.createNamespace('t/n'), admin.createNamespace('t/n')]);
    expect(seen.map(({ call }) => call)).toEqual(['GET scalable/t/n', 'PUT namespaces/t/n', 'PUT namespaces/t/n']);
  });

  it('hung admin requests that exhaust the concurrency limit delay further requests by at most one second', async () => {
    const silent: ServerResponse[] = [];
    const url = await serve(({ url: path }, response) => {
      if (path?.includes('silent')) silent.push(response);
      else answer(response, 200, []);
    });
    const admin = new PulsarAdmin({ urls: [url] });
    const unanswered = Array.from({ length: 16 }, (_, i) => admin.scalableTopics(`t/silent${i}`));
    expect(await admin.scalableTopics('t/n')).toEqual({ type: 'ok', value: [] });
    expect(silent).toHaveLength(16);
    for (const response of silent) answer(response, 200, []);
    await Promise.all(unanswered);
  });

  it('a subscription is created with the data token, after the statistics of the topic were read', async () => {
    const { url, seen } = await answering(200, { layout: { segments: {} } });
    const admin = new PulsarAdmin({ urls: [url], token: () => 'data', layoutToken: () => 'layout' });
    expect(await admin.putSubscription('topic://t/n/x', 'a/b')).toEqual({ type: 'ok', value: undefined });
    expect(seen.map(({ call, authorization }) => `${call} ${authorization}`)).toEqual([
      'GET scalable/t/n/x/stats Bearer data',
      'PUT scalable/t/n/x/subscriptions/a%2Fb?type=QUEUE Bearer data',
    ]);
  });

  type Call = (admin: PulsarAdmin) => Promise<unknown>;
  const topic = 'topic://t/n/x';
  it.each<[string, string, string, Call]>([
    ['PUT scalable/t/n/x?numInitialSegments=4', 'layout', '{}', (a) => a.createScalable(topic, 4)],
    ['DELETE scalable/t/n/x', 'layout', '', (a) => a.deleteScalable(topic)],
    ['POST scalable/t/n/x/split/7', 'layout', '', (a) => a.split(topic, 7)],
    ['POST scalable/t/n/x/merge/2/3', 'layout', '', (a) => a.merge(topic, 2, 3)],
    ['POST scalable/t/n/x/rebucket/7?bucketCount=8', 'layout', '', (a) => a.rebucket(topic, 7, 8)],
    ['DELETE scalable/t/n/x/subscriptions/s', 'data', '', (a) => a.deleteSubscription(topic, 's')],
    [
      'POST scalable/t/n/x/autoScalePolicy',
      'layout',
      '{"enabled":false}',
      (a) => a.setAutoScalePolicy(topic, { enabled: false }),
    ],
    ['PUT namespaces/t/isthmus', 'layout', '', (a) => a.createNamespace('t/isthmus')],
    [
      'PUT namespaces/t/n/compactionThreshold',
      'layout',
      '65536',
      (a) => a.setNamespacePolicy('t/n', 'compactionThreshold', 65536),
    ],
    ['POST namespaces/t/n/messageTTL', 'layout', '0', (a) => a.setNamespacePolicy('t/n', 'messageTTL', 0)],
    ['PUT persistent/t/n/p', 'layout', '', (a) => a.createPersistent('persistent://t/n/p')],
    [
      'PUT persistent/t/n/p/subscription/keep',
      'data',
      '',
      (a) => a.putPersistentSubscription('persistent://t/n/p', 'keep'),
    ],
    [
      'DELETE persistent/t/n/p/subscription/keep?force=true',
      'data',
      '',
      (a) => a.deletePersistentSubscription('persistent://t/n/p', 'keep'),
    ],
  ])('the request %s is sent with the %s token', async (call, token, body, make) => {
    const { url, seen } = await answering(204);
    const admin = new PulsarAdmin({ urls: [url], token: () => 'data', layoutToken: async () => 'layout\n' });
    expect(await make(admin)).toEqual({ type: 'ok', value: undefined });
    expect(seen).toEqual([{ call, body, authorization: `Bearer ${token}` }]);
  });

  it('admin requests carry no token if none is configured, and layout changes use the option `token` if `layoutToken` is not set', async () => {
    const { url, seen } = await answering(204);
    await new PulsarAdmin({ urls: [url] }).split(topic, 0);
    await new PulsarAdmin({ urls: [url], token: () => 'only' }).split(topic, 0);
    expect(seen.map(({ authorization }) => authorization)).toEqual([undefined, 'Bearer only']);
  });

  it('the name of a scalable topic is encoded to create it, and sent as it is afterwards', async () => {
    const { url, seen } = await answering(204);
    const admin = new PulsarAdmin({ urls: [url] });
    await admin.createScalable('t/n/a+b', 1);
    await admin.split('t/n/a+b', 0);
    expect(seen.map(({ call }) => call)).toEqual([
      'PUT scalable/t/n/a%2Bb?numInitialSegments=1',
      'POST scalable/t/n/a+b/split/0',
    ]);
  });

  it.each(['a b', 'ü', '100%', 'a?b', 'a;b', '%2e%2E', 'a%2Fb'])(
    'no request is sent for the topic name %s',
    async (name) => {
      const { url, seen } = await answering(204);
      const admin = new PulsarAdmin({ urls: [url] });
      const refused = { type: 'refused', reason: expect.stringContaining('a character that a URL must encode') };
      const results = [await admin.subscriptions(`t/n/${name}`), await admin.putSubscription(`t/n/${name}`, 's')];
      expect([results, seen]).toEqual([[refused, refused], []]);
    },
  );

  it.each([['topic://t/n'], ['t/n/x/y'], ['topic:///n/x']])('the topic name %s is refused', async (name) => {
    const { url } = await answering(204);
    await expect(new PulsarAdmin({ urls: [url] }).split(name, 0)).rejects.toThrow(/tenant\/namespace\/name/);
  });

  it.each([0, 1_025, 1.5])(
    'isthmus itself refuses to create a topic with %s segments, because the broker would accept this invalid number',
    async (segments) => {
      const { url, seen } = await answering(204);
      await expect(new PulsarAdmin({ urls: [url] }).createScalable(topic, segments)).rejects.toThrow(/1\.\.1024/);
      expect(seen).toEqual([]);
    },
  );
});

describe('PulsarAdmin: answers', () => {
  const reading = async (body: unknown) => new PulsarAdmin({ urls: [(await answering(200, body)).url] });

  it('a layout that is read from a broker keeps fields that isthmus does not know', async () => {
    const segment = (id: number, start: number, end: number) => ({
      ...{ segmentId: id, hashRange: { start, end }, state: 'ACTIVE', parentIds: [], childIds: [] },
      ...{ createdAtEpoch: 0, sealedAtEpoch: -1, createdAtMs: 1796026924695, sealedAtMs: -1 },
      ...{ entryBucketSplits: [32768], sealed: false, active: true, root: true, leaf: true, legacy: false },
    });
    const admin = await reading({
      ...{ epoch: 0, nextSegmentId: 2, properties: { k: 'v' }, deleted: false, autoScalePolicy: { enabled: false } },
      segments: { 0: segment(0, 0, 32767), 1: segment(1, 32768, 65535) },
    });
    const result = await admin.scalableLayout('t/n/x');
    const layout = result.type === 'ok' ? result.value : undefined;
    expect(layout?.active.map(({ segmentId }) => segmentId)).toEqual([0, 1]);
    expect(layout).toMatchObject({ properties: { k: 'v' }, unknownMembers: { autoScalePolicy: { enabled: false } } });
  });

  it('subscription statistics contain the backlog of each segment, and their consumer count excludes the consumers of isthmus', async () => {
    const subscriptions = {
      s1: {
        type: 'QUEUE',
        msgBacklog: 9,
        segments: { 0: { msgBacklog: 4 }, 2: { msgBacklog: 5 } },
        consumers: [
          { connected: true, clientVersion: 'Pulsar-Java-v5.0.1' },
          { connected: true, clientVersion: null },
          { connected: false, clientVersion: null },
          { connected: true, clientVersion: 'isthmus' },
        ],
        uncoveredSegmentIds: [3],
      },
    };
    const segments = { 0: { ownerBroker: 'one:1' }, 4: { ownerBroker: null } };
    const admin = await reading({ layout: { segments }, subscriptions });
    expect(await admin.subscriptions('t/n/x')).toEqual({
      type: 'ok',
      value: new Map([
        [
          's1',
          {
            type: 'QUEUE',
            backlogs: new Map([
              [0, 4],
              [2, 5],
            ]),
            consumers: 2,
            uncovered: [3],
            unavailable: [4],
          },
        ],
      ]),
    });
  });

  it('the admin client returns lists of names unchanged, and treats an empty policy response as an unset policy', async () => {
    const names = ['topic://t/n/x'];
    expect(await (await reading(names)).scalableTopics('t/n')).toEqual({ type: 'ok', value: names });
    expect(await (await reading('')).autoScalePolicy('t/n/x')).toEqual({ type: 'ok', value: undefined });
    const policy = { enabled: true, minSegments: 2 };
    expect(await (await reading(policy)).autoScalePolicy('t/n/x')).toEqual({ type: 'ok', value: policy });
    expect(await (await reading('65536')).namespacePolicy('t/n', 'compactionThreshold')).toEqual({
      type: 'ok',
      value: 65536,
    });
  });

  it.each<[string, unknown, (admin: PulsarAdmin) => Promise<unknown>]>([
    ['an HTML page', '<html></html>', (a) => a.scalableTopics('t/n')],
    ['an object instead of a list', { a: 1 }, (a) => a.scalableTopics('t/n')],
    ['a layout that breaks a rule', { epoch: -1 }, (a) => a.scalableLayout('t/n/x')],
    ['a backlog that is no number', { subscriptions: { s: { segments: { 0: {} } } } }, (a) => a.subscriptions('t/n/x')],
    ['a list instead of an object', [], (a) => a.namespacePolicies('t/n')],
  ])('if the answer of the admin REST is %s, the result is `unavailable`', async (_, body, make) => {
    expect(await make(await reading(body))).toMatchObject({ type: 'unavailable' });
  });
});

describe('PulsarAdmin: failures', () => {
  it.each<[number, unknown, string, string]>([
    [401, UNAUTHORIZED, 'unauthorized', 'Error 401 Authentication required'],
    [401, '{\n"status":"401",\n"message":"Authentication required"\n}', 'unauthorized', 'Authentication required'],
    [403, { reason: 'Unauthorized to validate' }, 'unauthorized', 'Unauthorized to validate'],
    [404, { reason: 'Scalable topic not found: topic://t/n/x' }, 'notFound', 'Scalable topic not found: topic://t/n/x'],
    [409, { reason: 'Scalable topic already exists' }, 'conflict', 'Scalable topic already exists'],
    [412, { reason: 'bucketCount must be in [1, 1024]: 0' }, 'refused', 'bucketCount must be in [1, 1024]: 0'],
    [500, wrapped('Cannot split non-active segment: 0'), 'refused', 'Cannot split non-active segment: 0'],
    [
      500,
      wrapped('Failed to initialize controller for topic://t/n/x', 'Scalable topic not found: topic://t/n/x'),
      'notFound',
      'Scalable topic not found: topic://t/n/x',
    ],
    [
      500,
      wrapped('Failed to create: s needs to be prefixed by the authentication role'),
      'unauthorized',
      'Failed to create: s needs to be prefixed by the authentication role',
    ],
    [
      404,
      { reason: 'Not found: /loadbalance/brokers/127.0.0.1:8080' },
      'unavailable',
      'Not found: /loadbalance/brokers/127.0.0.1:8080',
    ],
    [503, { reason: 'no broker' }, 'unavailable', 'no broker'],
    [503, '', 'unavailable', 'status 503'],
    [418, 'short', 'refused', 'short'],
    [302, '', 'refused', 'status 302'],
  ])(
    'a failure of the admin REST with status %i is returned with its type and reason (case %#)',
    async (status, body, type, reason) => {
      const { url } = await answering(status, body);
      expect(await new PulsarAdmin({ urls: [url] }).split('t/n/x', 0)).toEqual({ type, reason });
    },
  );

  it('if a server cannot be reached, the next URL is tried, and if no server can be reached, the result is `unavailable`', async () => {
    const dead = 'http://127.0.0.1:1';
    const { url, seen } = await answering(204);
    expect(await new PulsarAdmin({ urls: [dead] }).split('t/n/x', 0)).toMatchObject({ type: 'unavailable' });
    const admin = new PulsarAdmin({ urls: [dead, url] });
    expect(await admin.split('t/n/x', 0)).toMatchObject({ type: 'ok' });
    expect(await admin.split('t/n/x', 1)).toMatchObject({ type: 'ok' });
    expect(seen.length).toBe(2);
  });

  it('an admin request that times out returns `unavailable`', async () => {
    const url = await serve(() => undefined);
    const admin = new PulsarAdmin({ urls: [url], timeoutMs: 50 });
    expect(await admin.split('t/n/x', 0)).toMatchObject({
      type: 'unavailable',
      reason: expect.stringMatching(/in time/),
    });
  });

  it('if the token cannot be read, no request is sent and the result is `unavailable`', async () => {
    const { url, seen } = await answering(204);
    const token = () => Promise.reject(new Error('no such file'));
    const result = await new PulsarAdmin({ urls: [url], token }).split('t/n/x', 0);
    expect(result).toMatchObject({ type: 'unavailable', reason: expect.stringMatching(/no such file/) });
    expect(seen).toEqual([]);
  });

  it('a call of the admin REST rejects when its signal aborts', async () => {
    const url = await serve(() => undefined);
    const admin = new PulsarAdmin({ urls: [url] });
    const stop = new AbortController();
    setTimeout(() => stop.abort(), 20);
    await expect(admin.scalableLayout('t/n/x', stop.signal)).rejects.toThrow();
  });
});

describe('PulsarAdmin: options', () => {
  it.each([
    [{ urls: [] }, /at least one/],
    [{ urls: ['pulsar://h:1'] }, /http/],
    [{ urls: ['http://h/path?a'] }, /without a query/],
    [{ urls: ['http://user:pass@h'] }, /credentials/],
    [{ urls: ['http://h', 'h'] }, /http/],
    [{ urls: ['http://h'], timeoutMs: 0 }, /timeoutMs/],
  ])('the client of the admin REST refuses the invalid options %j', (options, rule) => {
    expect(refusal(() => new PulsarAdmin(options))).toBe('invalidArgument');
    expect(() => new PulsarAdmin(options)).toThrow(rule);
  });

  it('the error message about an invalid URL does not show the credential in it', () => {
    expect(() => new PulsarAdmin({ urls: ['http://user:pass@h'] })).not.toThrow(/pass/);
  });
});
