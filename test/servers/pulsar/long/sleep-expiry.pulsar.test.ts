/** The subscription of a sleeping topic on a real broker that lets subscriptions expire. */
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { openClusters } from '../../../../scripts/real-brokers/brokers.js';
import { expectOk } from '../../../../scripts/real-brokers/rest.js';
import { IdleSubscriptions } from '../../../../src/pulsar/adapter/cluster/idle-subscriptions.js';
import { PulsarConnection } from '../../../../src/pulsar/adapter/connection/index.js';
import { segmentTopic } from '../../../../src/pulsar/adapter/topic/index.js';

const SUBSCRIPTION = 'isthmus.b';

it('a brief consumer keeps a subscription from expiring, and an expired subscription is noticed', async () => {
  const clusters = await openClusters(1, { shortChecks: true });
  onTestFinished(() => clusters.stop());
  const { name, serviceUrl, adminUrl } = clusters.all[0] ?? expect.unreachable();
  const cluster = new PulsarConnection({ name, serviceUrls: [serviceUrl], adminUrls: [adminUrl] });
  onTestFinished(() => cluster.client.close());
  const { admin } = cluster;
  const namespace = `public/expiry-${Date.now()}`;
  expectOk(await admin.createNamespace(namespace));
  expectOk(await admin.setNamespacePolicy(namespace, 'subscriptionExpirationTime', 1));
  const subscriptions = new IdleSubscriptions(cluster);
  const create = async (topic: string) => {
    expectOk(await admin.createScalable(topic, 1));
    expectOk(await admin.putSubscription(topic, SUBSCRIPTION));
    const { active } = expectOk(await admin.scalableLayout(topic));
    const segments = active.map((one) => ({ segmentId: one.segmentId, topic: segmentTopic(topic, one) }));
    return {
      keep: () => subscriptions.keep(topic, segments, ['b']),
      exists: async () =>
        expectOk(await admin.subscriptions(topic))
          .get(SUBSCRIPTION)
          ?.backlogs.has(0),
    };
  };
  // The first subscription is the older one, so it would expire no later than the second.
  const [kept, left] = [await create(`${namespace}/kept`), await create(`${namespace}/left`)];
  for (; await left.exists(); await sleep(10_000)) expect(await kept.keep()).toBe(true);
  expect([await kept.keep(), await left.keep()]).toEqual([true, false]);
}, 400_000);
