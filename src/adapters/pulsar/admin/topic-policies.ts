/** Reads the policies that a topic has itself. They override those of its namespace. In Pulsar 5.0.1, scalable topics have none. */
import { namespaceOf } from '../../../core/selection/index.js';
import { ConcurrencyLimit } from '../../../platform/index.js';
import type { PulsarAdmin } from './admin.js';
import { type Values, valuesOf } from './limits.js';
import { persistentPath, plainName, topicPath } from './paths.js';
import { POLICIES, type Policy, policyNamed, policyValue } from './policy-table.js';
import type { AdminFailure, AdminResult } from './types.js';

const AT_ONCE = 8;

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
  path = persistentPath(topic),
): Promise<AdminResult<TopicPolicies>> {
  const read = (policy: Policy, query: string) =>
    admin.read(
      `${path}/${policy.onTopic || policy.name}${query}`,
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
      } else if (lacksTopicPolicies(result) || /^Topic .* not found/.test(result.reason)) {
        return { type: 'ok', value: found };
      } else if (!isUnserved(policy, result)) return result;
    }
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

function scalablePolicies(
  admin: PulsarAdmin,
  topic: string,
  policies: readonly Policy[],
): Promise<AdminResult<TopicPolicies>> {
  const offered = policies.filter(({ name }) => name === 'retention' || name === 'messageTTL');
  return topicPolicies(admin, topic, offered, `topic/${topicPath(plainName(topic))}`);
}

/** The times to live that the selected scalable topics of a namespace have themselves, in seconds. */
export async function scalableTtls(
  admin: PulsarAdmin,
  namespace: string,
  selects: (topic: string) => boolean,
): Promise<AdminResult<Readonly<Record<string, number>>>> {
  // Only a broker that offers these policies looks for the topic. So the others get one request, not some for each topic.
  const probe = await admin.read(
    `topic/${topicPath(`${namespace}/isthmus-probe`)}/messageTTL`,
    () => undefined,
    undefined,
    'layout',
  );
  if (probe.type === 'unavailable') return probe;
  if (probe.type !== 'ok' && !probe.reason.includes('Scalable topic not found')) return { type: 'ok', value: {} };
  const topics = await admin.scalableTopics(namespace);
  if (topics.type !== 'ok') return topics;
  const turns = new ConcurrencyLimit(AT_ONCE);
  const read = async (topic: string) =>
    [topic, await turns.run(() => scalablePolicies(admin, topic, [policyNamed('messageTTL')]))] as const;
  const ttls: Record<string, number> = {};
  for (const [topic, own] of await Promise.all(topics.value.map(plainName).filter(selects).sort().map(read))) {
    if (own.type !== 'ok') return own;
    if (own.value.size > 0) ttls[topic] = Math.max(0, Number(own.value.get('messageTTL')));
  }
  return { type: 'ok', value: ttls };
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
