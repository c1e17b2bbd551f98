/** Tests the rules for policies that the test on real brokers cannot set: settings of brokers, and comparisons of clusters. */
import { expect, it } from 'vitest';
import type { Values } from '../../../../src/pulsar/adapter/admin/limits.js';
import { rulesOf } from '../../../../src/pulsar/adapter/admin/rules.js';
import { policyFindings, statePolicyFindings } from '../../../../src/pulsar/adapter/cluster/index.js';

const BROKER = {
  ...{ ttlDurationDefaultInSeconds: '0', subscriptionExpirationTimeMinutes: '0' },
  ...{ maxPublishRatePerTopicInMessages: '0', maxPublishRatePerTopicInBytes: '0' },
  ...{ maxProducersPerTopic: '0', maxConsumersPerTopic: '0', entryFilterNames: '[]' },
  ...{ subscriptionTypesEnabled: '[Failover, Shared, Key_Shared, Exclusive]', schemaCompatibilityStrategy: 'FULL' },
};
const BOTH_WAYS = { sources: 1, destinations: 1, subscriptions: 0 };

function findings(own: Values, settings: Values = {}, source: Values = {}, topics = [BOTH_WAYS]): string[] {
  const use = { topics, sources: [rulesOf(source, BROKER)] };
  return policyFindings(rulesOf(own, { ...BROKER, ...settings }), use).map((one) => `${one.severity}: ${one.what}`);
}

it('a namespace without policies has no findings, also if the settings of the broker are unknown', () => {
  expect(findings({})).toEqual([]);
  expect(policyFindings(rulesOf({}, undefined), { topics: [BOTH_WAYS], sources: [undefined] })).toEqual([]);
});

it.each<[Values, Values | undefined, RegExp]>([
  [{ subscriptionTypesEnabled: '[Shared]' }, { subscription_types_enabled: ['Exclusive'] }, /^fault: exclusive/],
  [{ entryFilterNames: '[jms]' }, undefined, /^fault: the entry filters jms/],
  [{ maxSubscriptionsPerTopic: '4' }, { max_subscriptions_per_topic: 0 }, /^fault: maxSubscriptionsPerTopic is 4/],
  [{ brokerDeduplicationEnabled: 'true' }, { deduplicationEnabled: false }, /^advice: the brokers deduplicate/],
  [{ encryptionRequireOnProducer: 'true' }, undefined, /^advice: encryption is required/],
  [{ isSchemaValidationEnforced: 'true' }, undefined, /^advice: schemas are enforced/],
  [{ isAllowAutoUpdateSchemaEnabled: 'false' }, { is_allow_auto_update_schema: true }, /^advice: producers may not/],
  [{ dispatchThrottlingRatePerTopicInByte: '100' }, undefined, /^advice: a dispatch rate/],
  [{ schemaCompatibilityStrategy: 'FORWARD' }, { schema_auto_update_compatibility_strategy: 'Full' }, /is FORWARD/],
])('the setting %j of a broker is reported, unless the namespace overrides it with %j', (settings, own, text) => {
  const unset = { encryption_required: false, schema_validation_enforced: false, subscription_types_enabled: [] };
  expect(findings(unset, settings)).toEqual([expect.stringMatching(text)]);
  if (own !== undefined) expect(findings(own, settings)).toEqual([]);
});

it.each<Values>([
  { encryption_required: true },
  { schema_validation_enforced: true },
  { schema_compatibility_strategy: 'FORWARD' },
  { delayed_delivery_policies: { maxDeliveryDelayInMillis: 1_000 } },
])('the policy %j of a destination is reported only if its source does not have it', (policy) => {
  expect([findings(policy).length, findings(policy, {}, policy).length]).toEqual([1, 0]);
});

it.each<[Values, RegExp]>([
  [{ message_ttl_in_seconds: 60 }, /an old one expires at once/],
  [
    { backlog_quota_map: { destination_storage: { limitSize: 1_000, policy: 'producer_request_hold' } } },
    /neither consumed nor synced/,
  ],
])('the advice on %j says what it does to copies, also if the destination is a source too', (policy, text) => {
  const mentionsCopies = (sources: number, destinations: number) => {
    const topics = [{ sources, destinations, subscriptions: 0 }];
    const use = { topics, sources: Array.from({ length: sources }, () => undefined) };
    return policyFindings(rulesOf(policy, BROKER), use).map(({ remedy = '' }) => text.test(remedy));
  };
  expect([mentionsCopies(1, 0), mentionsCopies(1, 1), mentionsCopies(0, 1)]).toEqual([[true], [true], [false]]);
});

it('a limit on subscriptions must hold those of isthmus and those that the topic has already', () => {
  const topics = [BOTH_WAYS, { sources: 0, destinations: 2, subscriptions: 3 }];
  const severityAt = (limit: number) =>
    findings({ max_subscriptions_per_topic: limit }, {}, {}, topics)[0]?.split(':')[0];
  expect([6, 7].map(severityAt)).toEqual(['fault', 'advice']);
});

it('a state namespace that requires encryption is a fault', () => {
  const severities = (own: Values) => statePolicyFindings(rulesOf(own, BROKER)).map(({ severity }) => severity);
  expect([{}, { encryption_required: true }].map(severities)).toEqual([[], ['fault']]);
});
