/** Reads all policies of a namespace that can keep isthmus from replicating, or that change what it can promise. */
import type { PulsarAdmin } from './admin.js';
import {
  type BacklogQuota,
  backlogQuotasOf,
  limitOf,
  limitsOf,
  type NamespaceLimits,
  readNamespace,
  type Values,
  valuesOf,
} from './limits.js';
import type { AdminResult } from './types.js';

/** A setting of the broker that the credentials may not read counts as Pulsar's default. The number 0 means no limit. */
export interface NamespaceRules extends NamespaceLimits, HidingRules {
  /** The quotas by size and by age, each with its own action. */
  readonly backlogQuotas: readonly BacklogQuota[];
  readonly maxSubscriptionsPerTopic: number;
  readonly maxTopics: number;
  readonly maxDeliveryDelayMs: number;
  readonly hasDispatchRate: boolean;
  readonly resourceGroup: string | undefined;
  readonly allowsExclusive: boolean;
  /** True if a consumer may create its subscription. */
  readonly createsSubscriptions: boolean;
  readonly deduplicates: boolean;
  readonly requiresEncryption: boolean;
  readonly requiresSchema: boolean;
  /** True if a producer may register a new schema. */
  readonly addsSchemas: boolean;
  readonly schemaStrategy: string;
}

/** The policies with which brokers can hide entries from a consumer, without an error. */
export interface HidingRules {
  /** The names of the entry filters; empty if there is none. */
  readonly entryFilters: string;
  readonly isMigrated: boolean;
}

/** Returns undefined as its value if the credentials do not allow reading the policies. */
export function namespaceRules(
  admin: PulsarAdmin,
  namespace: string,
): Promise<AdminResult<NamespaceRules | undefined>> {
  return readNamespace(admin, namespace, (own, defaults) => own && rulesOf(own, defaults));
}

export function rulesOf(own: Values, settings: Values | undefined): NamespaceRules {
  const defaults = settings ?? {};
  const number = (policy: unknown, setting: string) => limitOf(policy ?? defaults[setting] ?? 0, setting);
  const isOn = (policy: unknown, setting: string, otherwise = false) =>
    String(policy ?? defaults[setting] ?? otherwise) === 'true';
  const hasRate = (policy: unknown, setting: string) => {
    // Rates are keyed by cluster name.
    const [rate] = Object.values(valuesOf(policy)).map(valuesOf);
    return ['InMsg', 'InByte'].some((unit) => number(rate?.[`dispatchThrottlingRate${unit}`], setting + unit) > 0);
  };
  const types = listOf(own.subscription_types_enabled) || listOf(defaults.subscriptionTypesEnabled);
  return {
    ...limitsOf(own, settings),
    backlogQuotas: backlogQuotasOf(own, settings).filter((quota) => quota !== 'unknown'),
    maxSubscriptionsPerTopic: number(own.max_subscriptions_per_topic, 'maxSubscriptionsPerTopic'),
    maxTopics: number(own.max_topics_per_namespace, 'maxTopicsPerNamespace'),
    maxDeliveryDelayMs: number(
      valuesOf(own.delayed_delivery_policies).maxDeliveryDelayInMillis,
      'delayedDeliveryMaxDelayInMillis',
    ),
    hasDispatchRate:
      hasRate(own.topicDispatchRate, 'dispatchThrottlingRatePerTopic') ||
      hasRate(own.subscriptionDispatchRate, 'dispatchThrottlingRatePerSubscription'),
    resourceGroup: listOf(own.resource_group_name) || undefined,
    allowsExclusive: types === '' || types.includes('Exclusive'),
    createsSubscriptions: isOn(
      valuesOf(own.autoSubscriptionCreationOverride).allowAutoSubscriptionCreation,
      'allowAutoSubscriptionCreation',
      true,
    ),
    deduplicates: isOn(own.deduplicationEnabled, 'brokerDeduplicationEnabled'),
    // For these two, `false` in the namespace does not override the broker.
    requiresEncryption: isOn(own.encryption_required || undefined, 'encryptionRequireOnProducer'),
    requiresSchema: isOn(own.schema_validation_enforced || undefined, 'isSchemaValidationEnforced'),
    addsSchemas: isOn(own.is_allow_auto_update_schema, 'isAllowAutoUpdateSchemaEnabled', true),
    schemaStrategy: strategyOf(own, defaults),
    ...hidingRulesOf(own, defaults),
  };
}

export function hidingRulesOf(own: Values = {}, defaults: Values = {}): HidingRules {
  return {
    entryFilters: listOf(valuesOf(own.entryFilters).entryFilterNames) || listOf(defaults.entryFilterNames),
    isMigrated: own.migrated === true,
  };
}

/** The older policy applies only if the newer one is not set. Its values are those of the newer one in other words. */
export function strategyOf(own: Values, defaults: Values): string {
  const older = String(own.schema_auto_update_compatibility_strategy ?? '')
    .replace('AutoUpdateDisabled', 'AlwaysIncompatible')
    .replace(/(?<=.)[A-Z]/g, '_$&')
    .toUpperCase();
  const given = [own.schema_compatibility_strategy, older, defaults.schemaCompatibilityStrategy];
  return String(given.find((one) => one && one !== 'UNDEFINED') ?? 'FULL');
}

/** Returns a list as text. Policies have lists as arrays or text, and settings of the broker as `[one, two]`. */
function listOf(value: unknown): string {
  return String(value ?? '').replace(/^\[|\]$/g, '');
}
