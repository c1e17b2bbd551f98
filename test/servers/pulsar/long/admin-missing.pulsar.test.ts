/** Only Pulsar's own answer says that something does not exist, so isthmus must know its form on each supported version. */
import { expect, it, onTestFinished } from 'vitest';
import { startBrokers } from '../../../../scripts/real-brokers/brokers.js';
import { OTHER_RELEASES, type OtherRelease } from '../../../../scripts/real-brokers/java.js';
import { PulsarAdmin } from '../../../../src/pulsar/adapter/admin/index.js';
import { offersScalablePolicies } from '../../../../src/pulsar/adapter/admin/topic-policies.js';

/** Brokers answer `internal-info` of a missing topic with "Request failed" instead, as 5.0.1 does for a missing tenant. */
const MISSING = [
  ...['stats', 'partitions', 'partitioned-stats', 'internalStats'].map(
    (one) => `persistent/public/default/none/${one}`,
  ),
  ...['namespaces/none', 'namespaces/public/none', 'namespaces/public/none/topics'],
  ...['scalable/public/default/none', 'scalable/public/default/none/stats', 'topic/public/default/none/retention'],
  'persistent/public/default/there/noSuchPolicy',
];

it.for([...(Object.keys(OTHER_RELEASES) as OtherRelease[]), 4, '5.0.1', 5] as const)(
  'Pulsar %s says in a known form that a topic, a namespace, a subscription or a route is missing',
  // The first run downloads the jars.
  { timeout: 600_000 },
  async (version) => {
    const brokers = await startBrokers(1, {
      version,
      settings: { systemTopicEnabled: true, topicLevelPoliciesEnabled: true },
    });
    onTestFinished(brokers.stop);
    const admin = new PulsarAdmin({ urls: brokers.all.map(({ adminUrl }) => adminUrl) });
    const topic = 'persistent://public/default/there';
    expect(await admin.createPersistent(topic)).toMatchObject({ type: 'ok' });

    for (const path of MISSING)
      expect.soft(await admin.read(path, String), path).toEqual({ type: 'notFound', reason: expect.any(String) });
    expect(await admin.deletePersistentSubscription(topic, 'none')).toMatchObject({ type: 'notFound' });
    expect(await offersScalablePolicies(admin, 'public/default')).toEqual({ type: 'ok', value: version === 5 });
  },
);
