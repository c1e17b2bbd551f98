/** Tests how a replicator notices that two configured clusters are the same one. */
import { PulsarAdmin, topicRequests } from 'isthmus/adapters/pulsar';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Cluster, type Clusters, openClusters } from '../../../../scripts/real-brokers/brokers.js';
import { Topic } from '../remote-stage.js';

let clusters: Clusters;
beforeAll(async () => {
  clusters = await openClusters(2);
});
afterAll(() => clusters?.stop());

it('a topic has the same identity at two addresses of one cluster, but another identity on another cluster', async () => {
  const [a, b] = clusters.all as readonly [Cluster, Cluster];
  const topic = await Topic.create(a);
  const identity = (url: string) => topicRequests(new PulsarAdmin({ urls: [url] }), topic.name).identity();
  const known = await identity(a.adminUrl);
  expect(known).toMatch(/ 0 20/);
  expect(await identity(a.adminUrl.replace('127.0.0.1', 'localhost'))).toBe(known);
  expect(await identity(b.adminUrl)).toBeUndefined();
});
