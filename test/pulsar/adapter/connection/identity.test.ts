/** Tests the comparisons that find exchanged URLs, on two models of a broker. */
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import {
  checkDistinct,
  checkUrlsByState,
  checkUrlsByTopic,
  PulsarConnection,
} from '../../../../src/pulsar/adapter/connection/index.js';
import { type Refusal, SERVER_ERROR } from '../../../../src/pulsar/adapter/protocol/index.js';
import { type ModelServer, serveModel } from '../model-server.js';

const TOPIC = 'public/default/orders';
const CONFUSED = [{ severity: 'fault', code: 'clustersConfused' }];
const notCompared = (cluster: string) => [
  { severity: 'fault', where: `cluster ${cluster}`, what: expect.stringMatching(/^its URLs could not be compared/) },
];

function connect(name: string, { serviceUrl }: ModelServer, { adminUrl }: ModelServer) {
  const cluster = new PulsarConnection({ name, serviceUrls: [serviceUrl], adminUrls: [adminUrl] });
  onTestFinished(() => cluster.close());
  return cluster;
}

/** While `silent` has a cluster, its admin REST API ends each connection without an answer. */
async function stage() {
  const silent = new Set<string>();
  const serve = async (name: string, createdAtMs: number) => {
    const server = await serveModel(name, (request) => silent.has(name) && request.socket.destroy());
    onTestFinished(server.close);
    for (const namespace of ['public/isthmus', 'public/default']) server.model.disk.namespaces.set(namespace, {});
    server.model.createClassic('public/isthmus/state', 0);
    server.model.loop.nowMs += createdAtMs;
    expect(await connect(name, server, server).admin.createScalable(TOPIC, 1)).toMatchObject({ type: 'ok' });
    return server;
  };
  return { a: await serve('a', 0), b: await serve('b', 60_000), silent };
}

describe.each([
  { by: 'the state topic', request: 'subscribe', check: checkUrlsByState },
  { by: 'a topic', request: 'openLayoutSession', check: (one: PulsarConnection) => checkUrlsByTopic(TOPIC, one) },
] as const)('the comparison of the URLs of a cluster by $by', ({ request, check }) => {
  it('passes the URLs of one cluster, and reports those of two', async () => {
    const { a, b } = await stage();
    expect(await check(connect('a', a, a))).toEqual([]);
    expect(await check(connect('a', a, b))).toMatchObject(CONFUSED);
  });

  it('does not pass while the admin REST API gives no answer, and finds exchanged URLs afterwards', async () => {
    const { a, b, silent } = await stage();
    const cluster = connect('a', a, b);
    silent.add('b');
    expect(await check(cluster)).toMatchObject(notCompared('a'));
    silent.clear();
    expect(await check(cluster)).toMatchObject(CONFUSED);
  });

  it.each<[string, Refusal, object[]]>([
    ['does not pass if the broker gives no answer', { type: 'unreachable', reason: 'timed out' }, notCompared('a')],
    ['does not pass if the broker is overloaded', refusal(SERVER_ERROR.tooManyRequests), notCompared('a')],
    ['does not pass if the broker is not ready', refusal(SERVER_ERROR.serviceNotReady), notCompared('a')],
    ['leaves a missing permission to the check of permissions', refusal(SERVER_ERROR.authorization), []],
  ])('%s', async (_, answer, findings) => {
    const { a, b } = await stage();
    const cluster = connect('a', a, b);
    vi.spyOn(cluster.client, request).mockResolvedValue(answer);
    expect(await check(cluster)).toMatchObject(findings);
  });
});

describe('the comparison of two clusters', () => {
  it('passes two clusters, and reports two names for one', async () => {
    const { a, b } = await stage();
    expect(await checkDistinct(TOPIC, connect('b', b, b), connect('a', a, a))).toEqual([]);
    expect(await checkDistinct(TOPIC, connect('b', a, a), connect('a', a, a))).toMatchObject(CONFUSED);
  });

  it.each(['a', 'b'])('does not pass while %s gives no answer, and names that cluster', async (name) => {
    const { a, b, silent } = await stage();
    silent.add(name);
    expect(await checkDistinct(TOPIC, connect('b', b, b), connect('a', a, a))).toMatchObject(notCompared(name));
  });
});

function refusal(code: number): Refusal {
  return { type: 'refused', code, message: 'refused' };
}
