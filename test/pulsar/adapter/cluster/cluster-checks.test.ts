/** Tests the checks of a cluster against a scripted broker and a scripted admin REST. */
import { expect, it, onTestFinished } from 'vitest';
import { leftovers } from '../../../../src/pulsar/adapter/check/leftovers.js';
import { checkBrokersOf, checkCluster, PulsarConnection } from '../../../../src/pulsar/adapter/cluster/index.js';
import { serve } from '../../../support/http.js';
import { connected, lookedUp, scriptedBroker } from '../protocol/scripted-broker.js';

/** An internal address, which this process cannot reach. */
const INTERNAL = '127.0.0.1:1';
const OTHER_CLUSTER = 'Namespace missing local cluster name in clusters list: local_cluster=b ns=t/n clusters=[a]';

type Reply = readonly [status: number, body: unknown, headers?: Record<string, string>];

/** `reply` answers admin requests; by default with an empty list. */
async function clusterOf(
  reply: (path: string) => Reply | undefined,
  script: Parameters<typeof scriptedBroker>[0] = {},
) {
  const broker = await scriptedBroker({
    layoutLookup: ({ sessionId }) => ({ layoutUpdate: { sessionId, error: 11, message: 'not found' } }),
    subscribe: ({ requestId }) => ({ error: { requestId, error: 11, message: 'not found' } }),
    ...script,
  });
  const url = await serve((request, response) => {
    const [status, body, headers] = reply(request.url?.replace('/admin/v2/', '') ?? '') ?? [200, []];
    response.writeHead(status, headers).end(JSON.stringify(body));
  });
  const cluster = new PulsarConnection({ name: 'b', serviceUrls: [broker.url], adminUrls: [url] });
  onTestFinished(() => cluster.close());
  return cluster;
}

const finding = (severity: string, what: RegExp, remedy: RegExp) => ({
  severity,
  where: 'cluster b',
  what: expect.stringMatching(what),
  remedy: expect.stringMatching(remedy),
});

it('the check of brokers finds nothing if all of them answer', async () => {
  expect(await checkBrokersOf('t/n', await clusterOf(() => undefined))).toEqual([]);
});

it('the check of brokers asks for listenerName if look-ups name an unreachable address', async () => {
  const cluster = await clusterOf(() => undefined, {
    lookup: ({ requestId }) => lookedUp(requestId, `pulsar://${INTERNAL}`),
  });
  expect(await checkBrokersOf('t/n', cluster)).toEqual([
    finding('fault', /reached: pulsar:..127.0.0.1:1:/, /listenerName/),
  ]);
});

it.each(['scalable/t/n/x/stats', 'persistent/t/n/isthmus-check-3/stats'])(
  'the check of brokers asks for other adminUrls if %s is redirected to an unreachable address',
  async (redirected) => {
    const cluster = await clusterOf((path) => {
      if (path === redirected) return [307, '', { location: `http://${INTERNAL}/admin/v2/${path}` }];
      return [200, { brokers: [INTERNAL], 'scalable/t/n': ['topic://t/n/x'] }[path] ?? []];
    });
    expect(await checkBrokersOf('t/n', cluster)).toEqual([
      finding('fault', /127.0.0.1:1, which cannot be reached/, /adminUrls/),
    ]);
  },
);

it('if namespaces belong to another cluster with the same configuration store, the checks say what to set', async () => {
  const cluster = await clusterOf(() => [412, { reason: OTHER_CLUSTER }]);
  expect([...(await checkCluster(cluster)), ...(await checkBrokersOf('t/n', cluster))]).toEqual([
    finding(
      'fault',
      /state namespace public\/isthmus belongs to another cluster/,
      /stateNamespace .* public\/isthmus-b$/,
    ),
    finding('fault', /namespace t\/n belongs only to other clusters/, /add this cluster/),
  ]);
});

it.each([
  ['only connections to any broker, as a proxy of version 4 does', [''], /5.0.1 or newer/],
  ['all connections', ['', undefined], /valid token/],
])('if authentication fails for %s, the check of a cluster names the right remedy', async (_, refused, remedy) => {
  const error = { requestId: 2n ** 64n - 1n, error: 3, message: 'Failed to authenticate' };
  const cluster = await clusterOf(() => undefined, {
    connect: ({ proxyToBrokerUrl }) => (refused.includes(proxyToBrokerUrl as string) ? { error } : connected()),
    getSchema: ({ requestId }) => ({ getSchemaResponse: { requestId, errorCode: 11 } }),
  });
  expect(await checkCluster(cluster)).toEqual([finding('fault', /./, remedy)]);
});

it.each([
  [500, 'the metadata store is closed', ['notChecked']],
  [503, 'too busy', ['notChecked']],
  [401, 'Unauthorized', []],
  [404, 'Namespace does not exist', []],
])(
  'the check of records, if the list of the state namespace fails with %i %s, finds %j',
  async (status, reason, codes) => {
    const cluster = await clusterOf(() => [status, { reason }]);
    const findings = await leftovers(cluster, {} as never);
    expect(findings.map(({ code }) => code)).toEqual(codes);
  },
);
