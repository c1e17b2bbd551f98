/** The routes of namespaces, and of the broker itself. */
import type { Broker } from './broker.js';
import { partsOf } from './disk.js';
import { DONE, failure, type Handler, ofNamespace, ok, type Route, route } from './rest-route.js';
import { topicStatistics } from './statistics.js';

const SETTINGS = {
  brokerDeduplicationEnabled: 'false',
  ...{ ttlDurationDefaultInSeconds: '0', subscriptionExpirationTimeMinutes: '0' },
  ...{ maxPublishRatePerTopicInMessages: '0', maxPublishRatePerTopicInBytes: '0' },
  ...{ maxProducersPerTopic: '0', maxConsumersPerTopic: '0', transactionCoordinatorEnabled: 'false' },
};

interface NewNamespace {
  readonly replication_clusters?: readonly string[];
  readonly properties?: Record<string, string>;
  readonly auth_policies?: { readonly namespace_auth?: Record<string, string[]> };
}

function ofSuperUser(handle: Handler): Handler {
  return (call) =>
    call.broker.settings.hasSuperUser ? handle(call) : failure(401, 'This operation requires super-user access');
}

function tenantsOf({ disk }: Broker): ReadonlySet<string> {
  return new Set([...disk.tenants.keys(), ...disk.namespaces.keys()].map((name) => name.replace(/\/.*/, '')));
}

export const NAMESPACE_ROUTES: readonly Route[] = [
  route(
    'GET scalable/NAMESPACE',
    ofNamespace(({ broker, name }) =>
      ok([...broker.disk.scalables.keys()].flatMap((one) => (partsOf(one).namespace === name ? `topic://${one}` : []))),
    ),
  ),
  route('PUT namespaces/NAMESPACE', ({ broker, name, body }) => {
    if (broker.disk.namespaces.has(name)) return failure(409, 'Namespace already exists');
    const { properties = {}, auth_policies, replication_clusters: replication = [] } = (body ?? {}) as NewNamespace;
    broker.disk.namespaces.set(name, replication.length > 1 ? { replication } : {});
    broker.disk.properties.set(name, properties);
    if (auth_policies?.namespace_auth) broker.disk.rights.set(name, auth_policies.namespace_auth);
    return DONE;
  }),
  route(
    'GET namespaces/NAMESPACE/topics',
    ofNamespace(({ broker, name }) =>
      ok([...broker.disk.topics.keys()].filter((one) => one.startsWith(`persistent://${name}/`))),
    ),
  ),
  route(
    'GET namespaces/NAMESPACE/replication',
    ofNamespace(({ broker }, { replication }) => ok(replication ?? [broker.name])),
  ),
  route(
    'POST namespaces/NAMESPACE/replication',
    ofNamespace(({ broker, body }, policies) => {
      policies.replication = body as string[];
      broker.checkReplication();
      return DONE;
    }),
  ),
  route('GET (clusters)', ({ broker }) => ok([broker.name, ...broker.peers.keys()])),
  route(
    'GET namespaces/NAMESPACE/scalableTopicAutoScalePolicy',
    ofNamespace(() => ok(undefined)),
  ),
  route(
    'PUT namespaces/NAMESPACE/unload',
    ofNamespace(({ broker, name }) => {
      for (const topic of [...broker.loaded.keys()]) if (partsOf(topic).namespace === name) broker.unload(topic);
      return DONE;
    }),
  ),
  route('GET namespaces/*', ({ broker, name }) =>
    tenantsOf(broker).has(name)
      ? ok([...broker.disk.namespaces.keys()].filter((one) => one.startsWith(`${name}/`)))
      : failure(404, 'Tenant does not exist'),
  ),
  route(
    'GET (tenants)',
    ofSuperUser(({ broker }) => ok([...tenantsOf(broker)])),
  ),
  route('GET tenants/*', ({ broker, name }) =>
    tenantsOf(broker).has(name)
      ? ok({ adminRoles: broker.disk.tenants.get(name) ?? [], allowedClusters: [broker.name] })
      : failure(404, 'Tenant does not exist'),
  ),
  route(
    'PUT tenants/*',
    ofSuperUser(({ broker, name, body }) => {
      if (tenantsOf(broker).has(name)) return failure(409, 'Tenant already exist');
      broker.disk.tenants.set(name, (body as { adminRoles: string[] }).adminRoles);
      return DONE;
    }),
  ),
  route('GET (brokers)/version', ({ broker }) => ({ status: 200, text: broker.version })),
  route('GET v3/transactions/pendingAckStats/TOPIC/*', () =>
    failure(503, 'This Broker is not configured with transactionCoordinatorEnabled=true.'),
  ),
  route(
    'GET (brokers)/configuration/runtime',
    ofSuperUser(({ broker: { name: clusterName, settings } }) =>
      ok({ ...SETTINGS, clusterName, topicLevelPoliciesEnabled: String(settings.hasTopicPolicies === true) }),
    ),
  ),
  route(
    'GET (broker-stats)/topics',
    ofSuperUser(({ broker }) => {
      const persistent = Object.fromEntries([...broker.loaded].map(([name, one]) => [name, topicStatistics(one)]));
      return ok({ namespace: { bundle: { persistent } } });
    }),
  ),
];
