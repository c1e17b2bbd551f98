/** Finds the policies with which brokers acknowledge entries that the replicator has not read. */
import { type DiscardRule, UNREADABLE_LIMITS } from '../../../core/replication/index.js';
import { namespaceOf } from '../../../core/selection/index.js';
import type { PulsarAdmin } from '../admin/index.js';
import { appliedPolicies, limitsOf, ownPolicies, policyNamed, readNamespace } from '../admin/index.js';

const DISCARDING = ['messageTTL', 'backlogQuota', 'backlogQuota for age', 'subscriptionExpirationTime'];
/** A quota by size is assumed to hold the messages of this time. Otherwise each split and each unload would be reported. */
const SIZE_QUOTA_SECONDS = 60;

/** Returns the rules that apply to a topic, `tenant/namespace/name`. Rejects if the brokers do not answer. */
export async function discardRulesOf(admin: PulsarAdmin, topic: string, nowMs: number): Promise<DiscardRule[]> {
  const [read, inherited] = await Promise.all([
    ownPolicies(admin, topic, DISCARDING.map(policyNamed)),
    readNamespace(admin, namespaceOf(topic), (namespace, defaults) => ({ namespace, defaults })),
  ]);
  if (read.type === 'unavailable') throw new Error(`the limits of ${topic}: ${read.reason}`);
  const own = read.type === 'ok' ? read.value : new Map();
  if (inherited.type !== 'ok') throw new Error(`the limits of ${namespaceOf(topic)}: ${inherited.reason}`);
  const { namespace, defaults } = inherited.value;
  const limits = limitsOf(namespace && appliedPolicies(namespace, own), defaults);
  const { messageTtlSeconds: ttl, backlogQuota: quota, subscriptionExpirationMinutes: expiry } = limits;
  const rules: DiscardRule[] = [];
  const owner = own.size > 0 ? 'topic' : 'namespace';
  const add = (policy: string, seconds: number) =>
    rules.push({ cause: `the ${owner} ${policy}`, beforeMs: nowMs - seconds * 1_000 });
  if (ttl !== 'unknown' && ttl > 0) add(`has a time to live of ${ttl} s`, ttl);
  if (quota !== 'unknown' && quota?.policy === 'consumer_backlog_eviction' && quota.bytes + quota.seconds > 0) {
    add(
      'has a backlog quota that evicts entries',
      quota.bytes > 0 ? Math.min(SIZE_QUOTA_SECONDS, quota.seconds || SIZE_QUOTA_SECONDS) : quota.seconds,
    );
  }
  if (expiry !== 'unknown' && expiry > 0) add(`deletes subscriptions after ${expiry} idle minutes`, expiry * 60);
  if (ttl === 'unknown' || quota === 'unknown' || expiry === 'unknown') {
    const right = 'the defaults of the brokers need the layoutToken of a super-user';
    rules.push({ cause: `${UNREADABLE_LIMITS}: ${right}`, beforeMs: nowMs });
  }
  return rules;
}
