/**
 * Reads the limits of a namespace that affect replication: times to live, quotas, rates, and numbers of producers and consumers.
 * If the namespace does not set a value, the broker's default applies, which only a super-user may read.
 */
import { messageOf, show } from '../../../modules/errors.js';
import type { PulsarAdmin } from './admin.js';
import { texts } from './answers.js';
import type { AdminFailure, AdminResult } from './types.js';

/** The value of a limit, or `unknown` if the credentials do not allow reading it. */
export type Known<T> = T | 'unknown';

/** The limits for the topics of a namespace. The number 0 means no limit. */
export interface NamespaceLimits {
  /** The time to live in seconds: entries that are older are acknowledged, even if no consumer has read them. */
  readonly messageTtlSeconds: Known<number>;
  /** A subscription without a connected consumer is deleted after this time, in minutes. */
  readonly subscriptionExpirationMinutes: Known<number>;
  /** The largest allowed backlog of any subscription; undefined without a limit. */
  readonly backlogQuota: Known<BacklogQuota | undefined>;
  /** The highest publish rate of one topic; each number is 0 if it is not limited. */
  readonly publishRate: Known<{ readonly messagesPerSecond: number; readonly bytesPerSecond: number }>;
  readonly maxProducersPerTopic: Known<number>;
  readonly maxConsumersPerTopic: Known<number>;
  /** The namespace's subscription auth mode. With `Prefix`, a subscription's name must start with the client's role. */
  readonly subscriptionAuthMode: Known<'None' | 'Prefix'>;
  /** The clusters between which Pulsar replicates classic topics of the namespace. */
  readonly replicationClusters: Known<readonly string[]>;
  readonly transactions: Known<boolean>;
}

/** The limits of a backlog, and what the broker does beyond them. */
export interface BacklogQuota {
  /** The largest backlog in bytes; 0 if it is not limited. */
  readonly bytes: number;
  readonly seconds: number;
  /** The action when the backlog quota is exceeded: `consumer_backlog_eviction` deletes entries, all others block producers. */
  readonly policy: string;
}

/** Returns the limits of a namespace, or `notFound` if it is missing. Limits that the credentials cannot read are `unknown`. */
export function namespaceLimits(admin: PulsarAdmin, namespace: string): Promise<AdminResult<NamespaceLimits>> {
  return readNamespace(admin, namespace, limitsOf);
}

/** Calls `parse` with the policies of a namespace and the settings of the broker. Each is undefined if it may not be read. */
export async function readNamespace<T>(
  admin: PulsarAdmin,
  namespace: string,
  parse: (own: Values | undefined, defaults: Values | undefined) => T,
): Promise<AdminResult<T>> {
  const [policies, broker] = await Promise.all([admin.namespacePolicies(namespace), admin.brokerConfiguration()]);
  for (const result of [policies, broker]) if (isInTheWay(result)) return result;
  const own = policies.type === 'ok' ? policies.value : undefined;
  const defaults = broker.type === 'ok' ? broker.value : undefined;
  try {
    return { type: 'ok', value: parse(own, defaults) };
  } catch (error) {
    return { type: 'unavailable', reason: `policies of ${namespace}: ${messageOf(error)}` };
  }
}

function isInTheWay(result: AdminResult<unknown>): result is AdminFailure {
  return result.type !== 'ok' && result.type !== 'unauthorized';
}

export type Values = Readonly<Record<string, unknown>>;

export function limitsOf(own: Values | undefined, defaults: Values | undefined): NamespaceLimits {
  /** Returns the namespace's value if set, otherwise the broker's. A negative value means no limit, as 0 does. */
  const number = (policy: string, setting: string): Known<number> => {
    const set = own?.[policy] ?? undefined;
    if (own === undefined || (set === undefined && defaults === undefined)) return 'unknown';
    return limitOf(set ?? defaults?.[setting], set === undefined ? setting : policy);
  };
  return {
    messageTtlSeconds: number('message_ttl_in_seconds', 'ttlDurationDefaultInSeconds'),
    subscriptionExpirationMinutes: number('subscription_expiration_time_minutes', 'subscriptionExpirationTimeMinutes'),
    backlogQuota: backlogQuotaOf(own, defaults),
    publishRate: publishRateOf(own, defaults),
    maxProducersPerTopic: number('max_producers_per_topic', 'maxProducersPerTopic'),
    maxConsumersPerTopic: number('max_consumers_per_topic', 'maxConsumersPerTopic'),
    subscriptionAuthMode: own === undefined ? 'unknown' : own.subscription_auth_mode === 'Prefix' ? 'Prefix' : 'None',
    replicationClusters: own === undefined ? 'unknown' : texts(own.replication_clusters ?? []),
    transactions: defaults === undefined ? 'unknown' : defaults.transactionCoordinatorEnabled === 'true',
  };
}

export const EVICTION = 'consumer_backlog_eviction';

/** Returns the quota by size and the one by age, unless it is unlimited. Pulsar inherits each kind by itself, with its own action. */
export function backlogQuotasOf(own: Values | undefined, defaults: Values | undefined): readonly Known<BacklogQuota>[] {
  return (['destination_storage', 'message_age'] as const).flatMap((kind): Known<BacklogQuota> | [] => {
    const set = valuesOf(own?.backlog_quota_map)[kind] ?? undefined;
    if (own === undefined || (set === undefined && defaults === undefined)) return 'unknown';
    const { limitSize, limitTime, policy } = valuesOf(set ?? defaultQuota(defaults ?? {}));
    const isByAge = kind === 'message_age';
    const bytes = isByAge ? 0 : limitOf(limitSize ?? 0, 'limitSize');
    const seconds = isByAge ? limitOf(limitTime ?? 0, 'limitTime') : 0;
    return bytes + seconds === 0 ? [] : { bytes, seconds, policy: String(policy) };
  });
}

function defaultQuota(settings: Values): Values {
  const limit = (name: string) => limitOf(settings[name] ?? 0, name);
  return {
    limitSize: Math.round(limit('backlogQuotaDefaultLimitGB') * 1024 ** 3) || limit('backlogQuotaDefaultLimitBytes'),
    limitTime: limit('backlogQuotaDefaultLimitSecond'),
    policy: settings.backlogQuotaDefaultRetentionPolicy,
  };
}

/** Combines the known backlog quotas for size and age into one. If either quota evicts entries, so does the combined quota. */
function backlogQuotaOf(own: Values | undefined, defaults: Values | undefined): Known<BacklogQuota | undefined> {
  const quotas = backlogQuotasOf(own, defaults);
  const [first, second] = quotas.filter((quota) => quota !== 'unknown');
  if (first === undefined || second === undefined) return first ?? quotas[0];
  return { bytes: first.bytes, seconds: second.seconds, policy: second.policy === EVICTION ? EVICTION : first.policy };
}

function publishRateOf(own: Values | undefined, defaults: Values | undefined): NamespaceLimits['publishRate'] {
  if (own === undefined) return 'unknown';
  // Publish rates are keyed by cluster name. Take the first, because these brokers belong to a single cluster.
  const [set] = Object.values(valuesOf(own.publishMaxMessageRate)).map(valuesOf);
  if (set !== undefined) {
    return {
      messagesPerSecond: limitOf(set.publishThrottlingRateInMsg ?? 0, 'publishThrottlingRateInMsg'),
      bytesPerSecond: limitOf(set.publishThrottlingRateInByte ?? 0, 'publishThrottlingRateInByte'),
    };
  }
  if (defaults === undefined) return 'unknown';
  return {
    messagesPerSecond: limitOf(defaults.maxPublishRatePerTopicInMessages, 'maxPublishRatePerTopicInMessages'),
    bytesPerSecond: limitOf(defaults.maxPublishRatePerTopicInBytes, 'maxPublishRatePerTopicInBytes'),
  };
}

export const RANGES_SETTING = 'managedLedgerMaxUnackedRangesToPersist';

/** How many ranges of acknowledgements a broker stores for a subscription. Without its settings, the default of Pulsar 4.0. */
export function storedRanges(settings: Values | undefined): number {
  return Number(settings?.[RANGES_SETTING] ?? 10_000);
}

/** Converts a number or a string, because broker configurations contain numbers as strings. */
export function limitOf(value: unknown, name: string): number {
  const number = typeof value === 'string' && value.trim() !== '' ? Number(value) : value;
  if (typeof number === 'number' && Number.isFinite(number)) return Math.max(0, number);
  throw new Error(`${name} is ${show(value)}: a number is needed`);
}

export function valuesOf(value: unknown): Values {
  return typeof value === 'object' && value !== null ? (value as Values) : {};
}
