/** A reset to the earliest entry rewinds the subscription on each kind of segment. No process runs, and the destination is left out. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Cluster, type Clusters, openClusters } from '../../../../scripts/real-brokers/brokers.js';
import { expectOk, rest } from '../../../../scripts/real-brokers/rest.js';
import { PulsarConnection } from '../../../../src/pulsar/adapter/cluster/index.js';
import { prepareCluster } from '../../../../src/pulsar/adapter/cluster/internal-topics.js';
import { DirectionRecords } from '../../../../src/pulsar/adapter/cluster/stored-direction.js';
import { segmentTopicsOf } from '../../../../src/pulsar/adapter/subscriptions/index.js';
import { directionNames, topicRequests } from '../../../../src/pulsar/adapter/topic/index.js';
import { Lab } from '../../../world/traits/lab.js';

let clusters: Clusters;
let broker: Cluster;
let source: PulsarConnection;
beforeAll(async () => {
  clusters = await openClusters(1);
  [broker] = clusters.all as [Cluster];
  const addresses = { serviceUrls: [broker.serviceUrl], adminUrls: [broker.adminUrl] };
  source = new PulsarConnection({ name: 'a', ...addresses, stateNamespace: 'public/state-reset' });
  await prepareCluster(source, new AbortController().signal, () => undefined);
});
afterAll(async () => {
  await source?.close();
  await clusters?.stop();
});

/** A namespace of its own, in which the subscription `holds` keeps the entries that isthmus has acknowledged. */
async function open(name: string, as?: string) {
  const unused = () => Promise.reject(new Error('not needed'));
  const site = { serviceUrl: broker.serviceUrl, adminUrl: broker.adminUrl, kill: unused, backUp: unused };
  const lab = new Lab(site, `public/${name}-${Date.now().toString(36)}`);
  const direction = { topic: lab.topic, from: 'a', to: 'b', as };
  const { subscription } = directionNames('isthmus', direction);
  const records = new DirectionRecords({
    ...direction,
    subscriptionPrefix: 'isthmus',
    clusters: new Map([['a', source]]),
  });
  return {
    lab,
    subscription,
    reset: () => records.reset('earliest'),
    /** Writes two entries, which isthmus acknowledges. */
    async replicate(topic: string) {
      const consumer = await lab.consumer({ subscription, durable: true }, topic);
      const producer = await lab.producer({ topic });
      await producer.send('one');
      expect(await consumer.ack('cumulative', await producer.send('two'))).toBe('answered');
      await Promise.all([producer.close(), consumer.close()]);
    },
    /** The entries that a consumer of the subscription gets from each segment. */
    async delivered(topic: string) {
      const reads = Array.from(await segmentTopicsOf({ ...source, topic }), async ([, segment]) => {
        const consumer = await lab.consumer({ subscription, durable: true }, segment);
        consumer.flow(10);
        await lab.pause();
        await consumer.close();
        return consumer.events.filter((event) => event !== 'end').join(' ');
      });
      return Promise.all(reads).finally(() => lab.client.close());
    },
  };
}

it.each(['has', 'lacks'])('a scalable topic that %s the subscription, with a sealed empty segment', async (state) => {
  const { lab, subscription, reset, replicate, delivered } = await open(`reset-${state}`);
  const topic = `topic://${lab.topic}`;
  await lab.create(['holds', subscription]);
  await replicate(lab.segment);
  expectOk(await source.admin.split(topic, 0));
  expectOk(await source.admin.split(topic, 1));
  if (state === 'lacks') await topicRequests(source.admin, topic).deleteSubscription(subscription, []);
  await lab.reload();
  await reset();
  expect(await delivered(topic)).toEqual(['subscribed one two', ...Array(4).fill('subscribed')]);
});

it.each(['classic', 'migrated'])('a %s topic', async (kind) => {
  const { lab, reset, replicate, delivered } = await open(`reset-${kind}`, kind === 'classic' ? 'a/b/c' : undefined);
  await rest(broker, 'PUT', `namespaces/${lab.namespace}`);
  const classic = `persistent://${lab.topic}`;
  expectOk(await source.admin.classic.create(classic, 2));
  await topicRequests(source.admin, classic).ensureSubscription('holds');
  await replicate(`${classic}-partition-0`);
  if (kind === 'migrated') await rest(broker, 'POST', `${lab.path}/migrate`);
  await reset();
  const [first, ...others] = await delivered(kind === 'classic' ? classic : `topic://${lab.topic}`);
  expect(first).toBe('subscribed one two');
  expect(new Set(others)).toEqual(new Set(['subscribed']));
});
