/** Tests the first steps of a process on a cluster, on the model of a broker. */
import { expect, it, onTestFinished } from 'vitest';
import { PulsarConnection } from '../../../../src/pulsar/adapter/cluster/index.js';
import { prepareCluster } from '../../../../src/pulsar/adapter/cluster/internal-topics.js';
import { until } from '../../../support/until.js';
import { serveModel } from '../model-server.js';
import { scriptedBroker } from '../protocol/scripted-broker.js';

interface Stage {
  readonly hasStateTopic: boolean;
  /** The address of another broker for the binary protocol. */
  readonly serviceUrl?: string;
  /** The admin REST API answers a request that changes something only when the result has resolved. */
  readonly beforeChange?: (producers: () => number) => Promise<unknown> | undefined;
}

async function prepare({ hasStateTopic, serviceUrl, beforeChange }: Stage) {
  let producers = 0;
  const changes: string[] = [];
  const server = await serveModel('b', async ({ method, url = '' }) => {
    if (method === 'GET') return;
    await beforeChange?.(() => producers);
    changes.push(url.replace('/admin/v2/', ''));
  });
  onTestFinished(server.close);
  const { model } = server;
  model.observer.onStep = ({ step }) => void (step === 'producer' && producers++);
  model.disk.namespaces.set('public/isthmus', { compactionThreshold: 1, messageTTL: 0, subscriptionExpirationTime: 0 });
  if (hasStateTopic) model.createClassic('public/isthmus/state', 0);
  const serviceUrls = [serviceUrl ?? server.serviceUrl];
  const cluster = new PulsarConnection({ name: 'b', serviceUrls, adminUrls: [server.adminUrl] });
  onTestFinished(() => cluster.close());
  const findings = await prepareCluster(cluster, new AbortController().signal, () => undefined);
  return { findings, changes, producers };
}

const LOCK = ['persistent/public/isthmus/lock', 'persistent/public/isthmus/lock/subscription/keep'];

it('on a prepared cluster, a process asks for the name of the cluster without waiting for the lock topic', async () => {
  const beforeChange = (producers: () => number) => until(() => producers() === 1);
  expect(await prepare({ hasStateTopic: true, beforeChange })).toEqual({ findings: [], changes: LOCK, producers: 1 });
});

it('on a new cluster, a process creates the state topic before it opens a producer there', async () => {
  const producersAtChanges: number[] = [];
  const beforeChange = (producers: () => number) => void producersAtChanges.push(producers());
  const changes = ['persistent/public/isthmus/state', ...LOCK];
  expect(await prepare({ hasStateTopic: false, beforeChange })).toEqual({ findings: [], changes, producers: 1 });
  expect(producersAtChanges).toEqual([0, 0, 0]);
});

it.each([true, false])(
  'a process changes nothing and opens no producer on a cluster that fails the first check (state topic exists: %s)',
  async (hasStateTopic) => {
    const refusal = { error: 3, message: 'Failed to authenticate' };
    const refusing = await scriptedBroker({
      layoutLookup: ({ sessionId }) => ({ layoutUpdate: { sessionId, ...refusal } }),
      getSchema: ({ requestId }) => ({ error: { requestId, ...refusal } }),
    });
    const result = await prepare({ hasStateTopic, serviceUrl: refusing.url });
    expect(result).toMatchObject({ findings: [{ severity: 'fault' }], changes: [] });
    expect(refusing.of('producer')).toEqual([]);
  },
);
