/** Reads the policies that a topic has itself. They override those of its namespace. Before Pulsar 5.0.2, scalable topics have none. */

import { ConcurrencyLimit } from '../../../platform/index.js';
import { namespaceOf } from '../../../supervisor/core/selection/index.js';
import type { PulsarAdmin } from './admin.js';
import { isAbsent } from './answers.js';
import { type Known, type Values, valuesOf } from './limits.js';
import { persistentPath, plainName, topicPath } from './paths.js';
import { POLICIES, type Policy, policyNamed, policyValue, SCALABLE_POLICIES } from './policy-table.js';
import { TimedCache } from './timed-cache.js';
import type { AdminFailure, AdminResult } from './types.js';

const AT_ONCE = 8;

/** The values that apply, by `Policy.name`. A policy with a global value has one more key, which `scopesOf` reads. */
export type TopicPolicies = ReadonlyMap<string, unknown>;

/** Pulsar replicates a global value to the clusters of the namespace. A local one overrides it. */
export interface Scopes {
  readonly local?: unknown;
  readonly global?: unknown;
}

const scopesKey = (name: string) => `scopes of ${name}`;

export function scopesOf(policies: TopicPolicies, name: string): Scopes {
  return policies.has(scopesKey(name)) ? valuesOf(policies.get(scopesKey(name))) : { local: policies.get(name) };
}

/** Replaces both values of one policy. */
export function withScopes(policies: TopicPolicies, name: string, { local, global }: Scopes): TopicPolicies {
  const changed = new Map(policies);
  for (const key of [name, scopesKey(name)]) changed.delete(key);
  if ((local ?? global) !== undefined) changed.set(name, local ?? global);
  if (global !== undefined) changed.set(scopesKey(name), { local, global });
  return changed;
}

/** Brokers have no request for all policies of a topic, so each local and each global value takes one. */
export async function topicPolicies(
  admin: PulsarAdmin,
  topic: string,
  policies: readonly Policy[],
  path = persistentPath(topic),
): Promise<AdminResult<TopicPolicies>> {
  const read = (policy: Policy, query: string) =>
    admin.read(
      `${path}/${policy.onTopic || policy.name}${query}`,
      (value) => policyValue(policy, value),
      undefined,
      'layout',
    );
  let found: TopicPolicies = new Map();
  for (const policy of policies.filter(({ onTopic }) => onTopic !== false)) {
    const queries = policy.isLocal ? [''] : ['', '?isGlobal=true'];
    const results = await Promise.all(queries.map((query) => read(policy, query)));
    for (const result of results) {
      if (result.type === 'ok') continue;
      if (lacksTopicPolicies(result) || /^Topic .* not found/.test(result.reason)) return { type: 'ok', value: found };
      if (!isUnserved(policy, result)) return result;
    }
    const [local, global] = results.map((result) => (result.type === 'ok' ? result.value : undefined));
    found = withScopes(found, policy.name, { local, global });
  }
  return { type: 'ok', value: found };
}

/** True if a request has failed because the brokers let no topic have policies of its own. */
export function lacksTopicPolicies(result: AdminResult<unknown>): boolean {
  return result.type !== 'ok' && result.reason.startsWith('Topic level policies is disabled');
}

/** The policies of a topic that may be classic or scalable. */
export async function ownPolicies(
  admin: PulsarAdmin,
  topic: string,
  policies: readonly Policy[],
): Promise<AdminResult<TopicPolicies>> {
  const classic = await topicPolicies(admin, topic, policies);
  return classic.type === 'ok' && classic.value.size === 0 ? scalablePolicies(admin, topic, policies) : classic;
}

export function scalablePolicyPath(topic: string): string {
  return `topic/${topicPath(plainName(topic))}`;
}

export function scalablePolicies(
  admin: PulsarAdmin,
  topic: string,
  policies: readonly Policy[],
): Promise<AdminResult<TopicPolicies>> {
  const offered = policies.filter(({ name }) => SCALABLE_POLICIES.includes(name));
  return topicPolicies(admin, topic, offered, scalablePolicyPath(topic));
}

/** False also if the credentials may not read them. Only a broker that offers these policies says what it cannot find. */
export async function offersScalablePolicies(admin: PulsarAdmin, namespace: string): Promise<AdminResult<boolean>> {
  const path = `${scalablePolicyPath(`${namespace}/isthmus-probe`)}/messageTTL`;
  const probe = await admin.read(path, () => undefined, undefined, 'layout');
  const isAnswer = probe.type === 'unauthorized' || isAbsent(probe) || lacksTopicPolicies(probe);
  if (probe.type !== 'ok' && !isAnswer) return probe;
  return {
    type: 'ok',
    value: probe.type === 'ok' || /(Scalable topic|Namespace|Tenant) (not found|does not exist)/.test(probe.reason),
  };
}

const RECENT = new TimedCache<AdminResult<TopicPolicies>>(3_600_000);
/** Each topic takes its own requests. So the absence of a policy is trusted for this time, multiplied by the number of topics. */
const MS_PER_TOPIC = 500;

/** One policy of a scalable topic. The answer that it has none can be `maxAgeMs` old. */
export async function recentScalablePolicy(
  admin: PulsarAdmin,
  topic: string,
  name: string,
  maxAgeMs: number,
): Promise<AdminResult<unknown>> {
  const key = `${name} ${plainName(topic)}`;
  const own = await RECENT.get(admin, key, () => scalablePolicies(admin, topic, [policyNamed(name)]), maxAgeMs);
  if (own.type !== 'ok' || own.value.size > 0) RECENT.forget(admin, key);
  return own.type === 'ok' ? { type: 'ok', value: own.value.get(name) } : own;
}

/** One policy of the selected scalable topics of a namespace, for those that have it themselves. */
export async function scalableValues(
  admin: PulsarAdmin,
  namespace: string,
  name: string,
  selects: (topic: string) => boolean,
): Promise<AdminResult<ReadonlyMap<string, unknown>>> {
  const values = new Map<string, unknown>();
  const offers = await offersScalablePolicies(admin, namespace);
  if (offers.type !== 'ok') return offers;
  if (!offers.value) return { type: 'ok', value: values };
  const all = await admin.scalableTopics(namespace);
  if (all.type !== 'ok') return all;
  const topics = all.value.map(plainName).filter(selects).sort();
  const turns = new ConcurrencyLimit(AT_ONCE);
  const read = async (topic: string) =>
    [topic, await turns.run(() => recentScalablePolicy(admin, topic, name, topics.length * MS_PER_TOPIC))] as const;
  for (const [topic, own] of await Promise.all(topics.map(read))) {
    if (own.type !== 'ok') return own;
    if (own.value !== undefined) values.set(topic, own.value);
  }
  return { type: 'ok', value: values };
}

/** True if this version of Pulsar lacks the policy, or if its path has the name of a subscription that no URL can have. */
function isUnserved({ onTopic }: Policy, { type, reason }: AdminFailure): boolean {
  return (
    type === 'notFound' ||
    (type === 'refused' && (reason.includes('Method Not Allowed') || String(onTopic).includes('%')))
  );
}

/** The retention of a topic, or else that of its namespace. Undefined if it cannot be read. */
export async function appliedRetention(admin: PulsarAdmin, topic: string): Promise<unknown> {
  const own = await ownPolicies(admin, topic, [policyNamed('retention')]);
  if (own.type !== 'ok') return undefined;
  if (own.value.size > 0) return own.value.get('retention');
  const inherited = await admin.namespacePolicy(namespaceOf(topic), 'retention');
  return inherited.type === 'ok' ? inherited.value : undefined;
}

/** Returns the policies of a namespace as they apply to one of its topics. */
export function appliedPolicies(namespace: Values, own: TopicPolicies): Values {
  const applied = { ...namespace };
  for (const { name, key, part } of POLICIES) {
    const value = own.get(name);
    if (key === undefined || value === undefined) continue;
    applied[key] = part === undefined ? value : { ...(part !== 'cluster' && valuesOf(applied[key])), [part]: value };
  }
  return applied;
}

/** For how long acknowledged messages are kept at most; infinite without a time limit. `settings` are those of the brokers. */
export function retentionMinutesOf(policies: Values, settings: Values | undefined): Known<number> {
  const retention = policies.retention_policies ?? (settings && policyNamed('retention').ofBroker?.(settings));
  if (retention === undefined) return 'unknown';
  const { retentionTimeInMinutes, retentionSizeInMB } = valuesOf(retention);
  if (retentionSizeInMB === 0) return 0;
  const minutes = Number(retentionTimeInMinutes);
  return minutes < 0 ? Number.POSITIVE_INFINITY : minutes;
}
