/** Tests the first steps of a process on a cluster, against a scripted broker and a scripted admin REST API. */
import { expect, it, onTestFinished } from 'vitest';
import { PulsarConnection } from '../../../src/adapters/pulsar/cluster/index.js';
import { prepareCluster } from '../../../src/adapters/pulsar/cluster/internal-topics.js';
import { serve } from '../../support/http.js';
import { until } from '../../support/until.js';
import { scriptedBroker } from './protocol/scripted-broker.js';

const STATE = 'persistent://public/isthmus/state';
const NOT_FOUND = 11;
const AUTHENTICATION = 3;

interface Stage {
  readonly hasStateTopic: boolean;
  /** The error code with which the broker answers the first check. */
  readonly checkError?: number;
  /** The admin REST API answers a request that changes something only when the result has resolved. */
  readonly beforeChange?: (producers: () => number) => Promise<unknown> | undefined;
}

async function prepare({ hasStateTopic, checkError = NOT_FOUND, beforeChange }: Stage) {
  const broker = await scriptedBroker({
    layoutLookup: ({ sessionId }) => ({ layoutUpdate: { sessionId, error: checkError, message: 'refused' } }),
    getSchema: ({ requestId }) => ({ error: { requestId, error: checkError, message: 'refused' } }),
    producer: ({ requestId }) => ({ producerSuccess: { requestId, producerName: 'west-0-1' } }),
  });
  const producers = () => broker.of('producer').length;
  const changes: string[] = [];
  const url = await serve(async (request, response) => {
    const path = request.url?.replace('/admin/v2/', '') ?? '';
    if (request.method !== 'GET') {
      await beforeChange?.(producers);
      changes.push(path);
      return void response.writeHead(204).end();
    }
    const subscriptions = Object.fromEntries(broker.of('subscribe').map(({ subscription }) => [subscription, {}]));
    const answers: Record<string, unknown> = {
      'namespaces/public/isthmus/compactionThreshold': 1,
      'namespaces/public/isthmus/topics?mode=ALL': hasStateTopic ? [STATE] : [],
      'persistent/public/isthmus/state/stats': { subscriptions },
    };
    response.writeHead(200).end(JSON.stringify(answers[path] ?? 0));
  });
  const cluster = new PulsarConnection({ name: 'b', serviceUrls: [broker.url], adminUrls: [url] });
  onTestFinished(() => cluster.close());
  const findings = await prepareCluster(cluster, new AbortController().signal, () => undefined);
  return { findings, changes, producers: producers() };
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
    const result = await prepare({ hasStateTopic, checkError: AUTHENTICATION });
    expect(result).toMatchObject({ findings: [{ severity: 'fault' }], changes: [], producers: 0 });
  },
);
