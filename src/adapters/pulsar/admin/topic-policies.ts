/** Reads the policies that a classic topic has itself. They override those of its namespace. Scalable topics have none. */
import { namespaceOf } from '../../../core/selection/index.js';
import type { PulsarAdmin } from './admin.js';
import { type Values, valuesOf } from './limits.js';
import { persistentPath } from './paths.js';
import { POLICIES, type Policy, policyNamed, policyValue } from './policy-table.js';
import type { AdminFailure, AdminResult } from './types.js';

/** The values of the policies that are set, by `Policy.name`. */
export type TopicPolicies = ReadonlyMap<string, unknown>;

/**
 * Brokers have no request for all policies of a topic, so each takes one. A policy can also have a global value, which Pulsar
 * replicates. That takes another request, and is read for the policies that brokers have a default for: they decide what is kept.
 */
export async function topicPolicies(
  admin: PulsarAdmin,
  topic: string,
  policies: readonly Policy[],
): Promise<AdminResult<TopicPolicies>> {
  const read = (policy: Policy, query: string) =>
    admin.read(
      `${persistentPath(topic)}/${policy.onTopic || policy.name}${query}`,
      (value) => policyValue(policy, value),
      undefined,
      'layout',
    );
  const found = new Map<string, unknown>();
  for (const policy of policies.filter(({ onTopic }) => onTopic !== false)) {
    const queries = policy.ofBroker === undefined ? [''] : ['?isGlobal=true', ''];
    for (const result of await Promise.all(queries.map((query) => read(policy, query)))) {
      if (result.type === 'ok') {
        if (result.value !== undefined) found.set(policy.name, result.value);
      } else if (/^Topic level policies is disabled|^Topic .* not found/.test(result.reason)) {
        return { type: 'ok', value: found };
      } else if (!isUnserved(policy, result)) return result;
    }
  }
  return { type: 'ok', value: found };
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
  const own = await topicPolicies(admin, topic, [policyNamed('retention')]);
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
