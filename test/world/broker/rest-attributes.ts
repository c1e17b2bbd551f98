/** The routes of what namespaces and classic topics have beside their messages: policies, properties, rights and schemas. */
import { ADMIN } from './access.js';
import type { Broker } from './broker.js';
import { globalKey, type Policies, partitionNames, partsOf } from './disk.js';
import {
  type Call,
  DONE,
  failure,
  type Handler,
  ofNamespace,
  ok,
  type Route,
  route,
  unknownRoute,
} from './rest-route.js';
import { deleteSchema } from './schemas.js';

/** The policies that can be set, each with its member in the answer about a namespace, and its path below a topic if that differs. */
const POLICIES: Readonly<Record<string, readonly [member: string, onTopic?: string]>> = {
  messageTTL: ['message_ttl_in_seconds'],
  subscriptionExpirationTime: ['subscription_expiration_time_minutes'],
  compactionThreshold: ['compaction_threshold'],
  deduplication: ['deduplicationEnabled', 'deduplicationEnabled'],
  retention: ['retention_policies'],
  backlogQuota: ['backlog_quota_map'],
  dispatchRate: ['topicDispatchRate'],
  schemaValidationEnforced: ['schema_validation_enforced'],
  encryptionRequired: ['encryption_required'],
  schemaCompatibilityStrategy: ['schema_compatibility_strategy'],
  maxProducersPerTopic: ['max_producers_per_topic', 'maxProducers'],
  delayedDelivery: ['delayed_delivery_policies'],
  maxConsumersPerTopic: ['max_consumers_per_topic', 'maxConsumers'],
  maxUnackedMessagesPerConsumer: ['max_unacked_messages_per_consumer', 'maxUnackedMessagesOnConsumer'],
};

/** No topic of the model has these policies. */
const UNSET = [
  ...['inactiveTopicPolicies', 'autoSubscriptionCreation', 'subscriptionTypesEnabled'],
  ...['maxConsumersPerSubscription', 'maxSubscriptionsPerTopic', 'maxUnackedMessagesOnSubscription', 'entryFilters'],
  ...['dispatcherPauseOnAckStatePersistent', 'publishRate', '[^/]+/dispatchRate', 'subscriptionDispatchRate'],
  ...['subscribeRate', 'replication', 'shadowTopics', 'persistence', 'offloadPolicies'],
];

const ON_TOPIC = new Map(Object.entries(POLICIES).map(([name, [, path = name]]) => [path, name])).set(
  'maxMessageSize',
  'maxMessageSize',
);
const oneOf = (names: Iterable<string>) => `(${[...names].join('|')})`;
const quotasOf = ({ backlogQuota, ageQuota }: Policies) => ({
  destination_storage: backlogQuota,
  message_age: ageQuota,
});
const nameOf = (policy: string, query: URLSearchParams) =>
  query.get('backlogQuotaType') === 'message_age' ? 'ageQuota' : policy;

function describe({ disk, name: cluster }: Broker, namespace: string, policies: Policies): object {
  const ofTopics = [...disk.rights].filter(([name]) => name.startsWith(`${namespace}/`));
  return {
    ...Object.fromEntries(Object.entries(POLICIES).map(([name, [member]]) => [member, policies[name]])),
    backlog_quota_map: quotasOf(policies),
    // These are only reported. The model does not enforce them.
    subscription_types_enabled: policies.subscriptionTypesEnabled,
    autoSubscriptionCreationOverride: policies.autoSubscriptionCreation,
    entryFilters: policies.entryFilters,
    migrated: policies.migrated,
    topicDispatchRate: { [cluster]: policies.dispatchRate },
    replication_clusters: policies.replication ?? [cluster],
    properties: disk.properties.get(namespace) ?? {},
    auth_policies: {
      namespace_auth: disk.rights.get(namespace) ?? {},
      destination_auth: Object.fromEntries(
        ofTopics.map(([name, roles]) => [`${disk.scalables.has(name) ? 'topic' : 'persistent'}://${name}`, roles]),
      ),
    },
  };
}

const keyOf = ({ name, query }: Call) => (query.has('isGlobal') ? globalKey(name) : name);

/** Brokers refuse a quota that is not below the retention. A global policy reaches the clusters of the namespace at once. */
function store(call: Call, own: Policies): ReturnType<Handler> {
  const { broker, name, query } = call;
  const inherited = broker.disk.namespaces.get(partsOf(name).namespace) ?? {};
  if (quotaReachesRetention({ ...inherited, ...own })) return failure(412, QUOTA_REFUSAL);
  const peers = (query.has('isGlobal') && inherited.replication) || [];
  for (const one of [broker, ...peers.flatMap((peer) => broker.peers.get(peer)?.broker ?? [])])
    one.disk.topicPolicies.set(keyOf(call), own);
  broker.checkReplication();
  return DONE;
}

const QUOTA_REFUSAL = 'Backlog Quota exceeds configured retention quota for topic';

function quotaReachesRetention({ backlogQuota, retention }: Policies): boolean {
  const bytes = (retention?.retentionSizeInMB ?? 0) * 1024 ** 2;
  return bytes > 0 && (backlogQuota?.limitSize ?? 0) >= bytes;
}

function ofTopicPolicies(handle: (call: Call, own: Policies) => ReturnType<Handler>, isScalable = false): Handler {
  return (call) => {
    const { settings, disk } = call.broker;
    if (isScalable && !settings.hasScalablePolicies) return unknownRoute(`/admin/v2/topic/${call.name}`);
    if (call.role !== ADMIN) return failure(403, 'Unauthorized to validateTopicPolicyOperation');
    if (!settings.hasTopicPolicies) {
      return failure(405, 'Topic level policies is disabled, to enable the topic level policy and retry.');
    }
    if (isScalable && !disk.scalables.has(call.name))
      return failure(404, `Scalable topic not found: topic://${call.name}`);
    if (!isScalable && partitionNames(disk, call.name).length === 0)
      return failure(404, `Topic persistent://${call.name} not found`);
    return handle(call, disk.topicPolicies.get(keyOf(call)) ?? {});
  };
}

const NO_QUOTA = { limitSize: -1, limitTime: -1, policy: 'producer_request_hold' };
const NO_RATE = { dispatchThrottlingRateInMsg: 0, dispatchThrottlingRateInByte: 0, ratePeriodInSecond: 1 };

/** Empty unless the request asks for the applied policy. */
function inherited({ broker, name, query }: Call): Policies {
  if (query.get('applied') !== 'true') return {};
  const policies = broker.disk.namespaces.get(partsOf(name).namespace) ?? {};
  const { backlogQuota = NO_QUOTA, ageQuota = NO_QUOTA, dispatchRate = NO_RATE } = policies;
  return { ...policies, backlogQuota, ageQuota, dispatchRate };
}

/** A namespace or a classic topic. */
const OWNER = '(?:namespaces|persistent)/([^/]+/[^/]+(?:/[^/]+)??)';

export const ATTRIBUTE_ROUTES: readonly Route[] = [
  route(
    'GET namespaces/NAMESPACE',
    ofNamespace(({ broker, name }, policies) => ok(describe(broker, name, policies))),
  ),
  route(
    `GET namespaces/NAMESPACE/${oneOf(Object.keys(POLICIES))}`,
    ofNamespace(({ more: [policy = ''] }, policies) => ok(policies[policy])),
  ),
  route(
    `(?:PUT|POST|DELETE) namespaces/NAMESPACE/${oneOf(Object.keys(POLICIES))}`,
    ofNamespace(({ more: [policy = ''], body, query }, policies) => {
      policies[nameOf(policy, query)] = body;
      return DONE;
    }),
  ),
  route(
    'GET namespaces/NAMESPACE/backlogQuotaMap',
    ofNamespace((_, policies) => ok(quotasOf(policies))),
  ),
  route(
    'GET persistent/TOPIC/backlogQuotaMap',
    // One quota of the topic hides both inherited ones here, although the other kind still applies.
    ofTopicPolicies((call, own) => ok(quotasOf(own.backlogQuota || own.ageQuota ? own : inherited(call)))),
  ),
  route(
    `GET persistent/TOPIC/${oneOf([...ON_TOPIC.keys(), ...UNSET])}`,
    ofTopicPolicies((call, own) => {
      const [path = ''] = call.more;
      return ok({ ...inherited(call), ...own }[ON_TOPIC.get(path) ?? path]);
    }),
  ),
  route(
    `(?:PUT|POST|DELETE) persistent/TOPIC/${oneOf([...ON_TOPIC.keys(), 'replication'])}`,
    ofTopicPolicies((call, own) => {
      const {
        more: [path = ''],
        body,
        query,
      } = call;
      const policy = nameOf(ON_TOPIC.get(path) ?? path, query);
      const { [policy]: _, ...others } = own;
      return store(call, { ...others, ...(body !== undefined && { [policy]: body }) });
    }),
  ),
  route(
    'GET topic/TOPIC/*',
    ofTopicPolicies(({ more: [policy = ''] }, own) => ok(own[policy]), true),
  ),
  route(
    '(?:POST|DELETE) topic/TOPIC/(retention|messageTTL|delayedDelivery|maxMessageSize)',
    ofTopicPolicies((call, own) => {
      const {
        more: [policy = ''],
        body,
        query,
      } = call;
      const { [policy]: _, ...others } = own;
      const value = policy === 'messageTTL' ? query.has(policy) && Number(query.get(policy)) : (body ?? false);
      return store(call, { ...others, ...(value !== false && { [policy]: value }) });
    }, true),
  ),
  route(
    `GET ${OWNER}/properties`,
    ofNamespace(({ broker, name }) => ok(broker.disk.properties.get(name) ?? {})),
  ),
  route(
    `PUT ${OWNER}/properties`,
    ofNamespace(({ broker: { disk }, name, body }) => {
      disk.properties.set(name, { ...disk.properties.get(name), ...(body as Record<string, string>) });
      return DONE;
    }),
  ),
  route(
    `(?:POST|DELETE) ${OWNER.replace('persistent', 'persistent|scalable')}/permissions/*`,
    ofNamespace(({ broker, name, more: [role = ''], body }) => {
      broker.setRights(name, role, body as string[] | undefined);
      return DONE;
    }),
  ),
  route(
    'DELETE schemas/TOPIC/schema',
    ofNamespace(({ broker: { disk }, name }) => {
      deleteSchema(disk, name);
      return ok({ version: (disk.schemas.get(partsOf(name).topic)?.length ?? 0) - 1 });
    }),
  ),
];
