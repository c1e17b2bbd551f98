/** The policies of Pulsar 3.0 to 5.0: where a topic, a namespace and a broker have each one, and how it is set. */
import { subscriptionInPath } from './classic.js';
import { type Values, valuesOf } from './limits.js';
import type { AdminCall } from './types.js';

export interface Policy {
  /** The name in texts. It is also the path below a namespace, and below a topic unless `onTopic` has another one. */
  readonly name: string;
  /** `false` if a topic cannot have the policy. */
  readonly onTopic?: string | false;
  /** True if a topic cannot have a global value. Brokers answer a request for one with the local value. */
  readonly isLocal?: true;
  /** The member of the namespace's policies. Absent if a namespace cannot have the policy. */
  readonly key?: string;
  /** Some members have several policies by this name, or one for each cluster. */
  readonly part?: 'destination_storage' | 'message_age' | 'cluster';
  /** The value that brokers report if the policy is not set. */
  readonly unset?: unknown;
  /** The value that follows from the settings of a broker. Without settings, that is Pulsar's default. */
  readonly ofBroker?: (settings: Values) => unknown;
}

const setting = (name: string) => (settings: Values) => Math.max(0, Number(settings[name] ?? 0));

function quotaOf(settings: Values, limitSize: number, limitTime: number): unknown {
  const policy = settings.backlogQuotaDefaultRetentionPolicy;
  return limitSize > 0 || limitTime > 0 ? { limitSize, limitTime, policy } : undefined;
}

const QUOTA = { onTopic: 'backlogQuotaMap', key: 'backlog_quota_map' };

/** Retention comes first, because brokers refuse a backlog quota that is larger. */
export const POLICIES: readonly Policy[] = [
  {
    name: 'retention',
    key: 'retention_policies',
    ofBroker: (settings) => ({
      retentionTimeInMinutes: Number(settings.defaultRetentionTimeInMinutes ?? 0),
      retentionSizeInMB: Number(settings.defaultRetentionSizeInMB ?? 0),
    }),
  },
  {
    name: 'compactionThreshold',
    key: 'compaction_threshold',
    ofBroker: setting('brokerServiceCompactionThresholdInBytes'),
  },
  { name: 'messageTTL', key: 'message_ttl_in_seconds', ofBroker: setting('ttlDurationDefaultInSeconds') },
  {
    name: 'subscriptionExpirationTime',
    key: 'subscription_expiration_time_minutes',
    ofBroker: setting('subscriptionExpirationTimeMinutes'),
  },
  {
    ...{ name: 'backlogQuota', part: 'destination_storage', ...QUOTA },
    ofBroker(settings) {
      const bytes = setting('backlogQuotaDefaultLimitGB')(settings) * 1024 ** 3;
      return quotaOf(settings, Math.round(bytes) || setting('backlogQuotaDefaultLimitBytes')(settings), -1);
    },
  },
  {
    ...{ name: 'backlogQuota for age', part: 'message_age', ...QUOTA },
    ofBroker: (settings) => quotaOf(settings, -1, setting('backlogQuotaDefaultLimitSecond')(settings)),
  },
  {
    name: 'inactiveTopicPolicies',
    key: 'inactive_topic_policies',
    // The other mode deletes only topics without subscriptions and without retained messages.
    ofBroker({ brokerDeleteInactiveTopicsEnabled: isOn, brokerDeleteInactiveTopicsMode: mode, ...more }) {
      if (isOn !== 'true' || mode !== 'delete_when_subscriptions_caught_up') return undefined;
      const seconds =
        more.brokerDeleteInactiveTopicsMaxInactiveDurationSeconds || more.brokerDeleteInactiveTopicsFrequencySeconds;
      return { inactiveTopicDeleteMode: mode, maxInactiveDurationSeconds: Number(seconds), deleteWhileInactive: true };
    },
  },
  {
    ...{ name: 'deduplication', onTopic: 'deduplicationEnabled', key: 'deduplicationEnabled' },
    ofBroker: (settings) => settings.brokerDeduplicationEnabled === 'true',
  },
  {
    ...{ name: 'schemaCompatibilityStrategy', key: 'schema_compatibility_strategy', unset: 'UNDEFINED' },
    isLocal: true,
    ofBroker: ({ schemaCompatibilityStrategy: name }) => (name && name !== 'UNDEFINED' ? name : 'FULL'),
  },
  { name: 'schemaAutoUpdateCompatibilityStrategy', onTopic: false, key: 'schema_auto_update_compatibility_strategy' },
  { name: 'isAllowAutoUpdateSchema', onTopic: false, key: 'is_allow_auto_update_schema', unset: true },
  { name: 'schemaValidationEnforced', key: 'schema_validation_enforced', unset: false, isLocal: true },
  { name: 'encryptionRequired', onTopic: false, key: 'encryption_required', unset: false },
  { name: 'delayedDelivery', key: 'delayed_delivery_policies' },
  { name: 'autoTopicCreation', onTopic: false, key: 'autoTopicCreationOverride' },
  { name: 'autoSubscriptionCreation', key: 'autoSubscriptionCreationOverride' },
  { name: 'subscriptionTypesEnabled', key: 'subscription_types_enabled' },
  { name: 'subscriptionAuthMode', onTopic: false, key: 'subscription_auth_mode', unset: 'None' },
  { name: 'maxProducersPerTopic', onTopic: 'maxProducers', key: 'max_producers_per_topic' },
  { name: 'maxConsumersPerTopic', onTopic: 'maxConsumers', key: 'max_consumers_per_topic' },
  { name: 'maxConsumersPerSubscription', key: 'max_consumers_per_subscription' },
  { name: 'maxSubscriptionsPerTopic', key: 'max_subscriptions_per_topic' },
  { name: 'maxTopicsPerNamespace', onTopic: false, key: 'max_topics_per_namespace' },
  { name: 'maxMessageSize' },
  {
    name: 'maxUnackedMessagesPerConsumer',
    onTopic: 'maxUnackedMessagesOnConsumer',
    key: 'max_unacked_messages_per_consumer',
  },
  {
    ...{ name: 'maxUnackedMessagesPerSubscription', onTopic: 'maxUnackedMessagesOnSubscription' },
    key: 'max_unacked_messages_per_subscription',
  },
  { name: 'dispatcherPauseOnAckStatePersistent', key: 'dispatcherPauseOnAckStatePersistentEnabled', unset: false },
  { name: 'publishRate', key: 'publishMaxMessageRate', part: 'cluster' },
  { name: 'dispatchRate', key: 'topicDispatchRate', part: 'cluster' },
  { name: 'subscriptionDispatchRate', key: 'subscriptionDispatchRate', part: 'cluster' },
  { name: 'subscribeRate', key: 'clusterSubscribeRate', part: 'cluster' },
  { name: 'entryFilters', key: 'entryFilters' },
  { name: 'resourceGroup', onTopic: false, key: 'resource_group_name' },
  { name: 'replication', key: 'replication_clusters' },
  { name: 'shadowTopics', isLocal: true },
  { name: 'persistence', key: 'persistence' },
  { name: 'offloadPolicies', key: 'offload_policies' },
];

/** The policies that a scalable topic can have itself, since Pulsar 5.0.2. */
export const SCALABLE_POLICIES: readonly string[] = [
  'retention',
  'messageTTL',
  'delayedDelivery',
  'maxMessageSize',
  'persistence',
  'offloadPolicies',
];

export function policyNamed(name: string): Policy {
  const policy = POLICIES.find((one) => one.name === name);
  if (policy === undefined) throw new Error(`there is no policy ${name}`);
  return policy;
}

/** The rate that one subscription of a topic can have. */
export function subscriptionRate(subscription: string): Policy {
  return { name: `dispatchRate of ${subscription}`, onTopic: `${subscriptionInPath(subscription)}/dispatchRate` };
}

/** Returns the value of a policy in what a broker has reported for it; undefined if it is not set. */
export function policyValue({ part, unset }: Policy, reported: unknown, cluster?: string): unknown {
  const parts = valuesOf(reported);
  const isByCluster = part === 'cluster' && cluster !== undefined;
  const value = isByCluster
    ? (parts[cluster] ?? Object.values(parts)[0])
    : part && part !== 'cluster'
      ? parts[part]
      : reported;
  return value === unset || isEmpty(value) ? undefined : value;
}

export function isEmpty(value: unknown): boolean {
  return value === undefined || (typeof value === 'object' && Object.keys(value ?? {}).length === 0);
}

export type PolicyCall = Pick<AdminCall, 'method' | 'path' | 'body'>;

/** Returns the request that sets a policy of the topic or namespace at `path`. Without a value, it removes the policy. */
export function policyCall(policy: Policy, path: string, value: unknown, isGlobal = false): PolicyCall {
  const call = localCall(policy, path, value);
  return isGlobal ? { ...call, path: `${call.path}${call.path.includes('?') ? '&' : '?'}isGlobal=true` } : call;
}

function localCall(policy: Policy, path: string, value: unknown): PolicyCall {
  const { name, part } = policy;
  const isTopic = !path.startsWith('namespaces/');
  const isQuota = part !== undefined && part !== 'cluster';
  const below = isQuota ? `backlogQuota?backlogQuotaType=${part}` : (isTopic && policy.onTopic) || name;
  // Brokers have no request that removes this policy.
  if (name === 'schemaValidationEnforced') return { method: 'POST', path: `${path}/${below}`, body: value ?? false };
  if (value === undefined) return { method: 'DELETE', path: `${path}/${below}` };
  const isInQuery = isTopic && (name === 'messageTTL' || name === 'subscriptionExpirationTime');
  const isPut = name.endsWith('CompatibilityStrategy') || (name === 'compactionThreshold' && !isTopic);
  return {
    method: isPut ? 'PUT' : 'POST',
    path: `${path}/${below}${isInQuery ? `?${name}=${value}` : ''}`,
    body: value,
  };
}
