/** The routes of namespaces, and of the broker itself. */
import { type Policies, partsOf } from './disk.js';
import { DONE, failure, type Handler, ofNamespace, ok, type Route, route } from './rest-route.js';
import { topicStatistics } from './statistics.js';

const POLICY = '(messageTTL|subscriptionExpirationTime|compactionThreshold|deduplication|retention)';

const SETTINGS = {
  ...{ ttlDurationDefaultInSeconds: '0', subscriptionExpirationTimeMinutes: '0' },
  ...{ maxPublishRatePerTopicInMessages: '0', maxPublishRatePerTopicInBytes: '0' },
  ...{ maxProducersPerTopic: '0', maxConsumersPerTopic: '0', transactionCoordinatorEnabled: 'false' },
};

function ofSuperUser(handle: Handler): Handler {
  return (call) =>
    call.broker.settings.hasSuperUser ? handle(call) : failure(401, 'This operation requires super-user access');
}

export const NAMESPACE_ROUTES: readonly Route[] = [
  route(
    'GET scalable/NAMESPACE',
    ofNamespace(({ broker, name }) =>
      ok([...broker.disk.scalables.keys()].flatMap((one) => (partsOf(one).namespace === name ? `topic://${one}` : []))),
    ),
  ),
  route('PUT namespaces/NAMESPACE', ({ broker, name }) => {
    if (broker.disk.namespaces.has(name)) return failure(409, 'Namespace already exists');
    broker.disk.namespaces.set(name, {});
    return DONE;
  }),
  route(
    'GET namespaces/NAMESPACE',
    ofNamespace(({ broker }, policies) =>
      ok({
        replication_clusters: [broker.name],
        message_ttl_in_seconds: policies.messageTTL,
        subscription_expiration_time_minutes: policies.subscriptionExpirationTime,
        compaction_threshold: policies.compactionThreshold,
        deduplicationEnabled: policies.deduplication,
        retention_policies: policies.retention,
      }),
    ),
  ),
  route(
    'GET namespaces/NAMESPACE/topics',
    ofNamespace(({ broker, name }) =>
      ok([...broker.disk.topics.keys()].filter((one) => one.startsWith(`persistent://${name}/`))),
    ),
  ),
  route(
    'GET namespaces/NAMESPACE/replication',
    ofNamespace(({ broker }) => ok([broker.name])),
  ),
  route(
    'GET namespaces/NAMESPACE/scalableTopicAutoScalePolicy',
    ofNamespace(() => ok(undefined)),
  ),
  route(
    `GET namespaces/NAMESPACE/${POLICY}`,
    ofNamespace(({ more: [policy] }, policies) => ok(policies[policy as keyof Policies])),
  ),
  route(
    `(?:PUT|POST) namespaces/NAMESPACE/${POLICY}`,
    ofNamespace(({ more: [policy = ''], body }, policies) => {
      Object.assign(policies, { [policy]: body });
      return DONE;
    }),
  ),
  route(
    'PUT namespaces/NAMESPACE/unload',
    ofNamespace(({ broker, name }) => {
      for (const topic of [...broker.loaded.keys()]) if (partsOf(topic).namespace === name) broker.unload(topic);
      return DONE;
    }),
  ),
  route('GET tenants/*', () => ok({ adminRoles: [], allowedClusters: [] })),
  route('GET (brokers)/version', () => ({ status: 200, text: '5.0.1' })),
  route('GET topic/TOPIC/*', () => ({ status: 404, text: '<html><h2>HTTP ERROR 404 Not Found</h2></html>' })),
  route('GET v3/transactions/pendingAckStats/TOPIC/*', () =>
    failure(503, 'This Broker is not configured with transactionCoordinatorEnabled=true.'),
  ),
  route(
    'GET (brokers)/configuration/runtime',
    ofSuperUser(() => ok(SETTINGS)),
  ),
  route(
    'GET (broker-stats)/topics',
    ofSuperUser(({ broker }) => {
      const persistent = Object.fromEntries([...broker.loaded].map(([name, one]) => [name, topicStatistics(one)]));
      return ok({ namespace: { bundle: { persistent } } });
    }),
  ),
];
