/** Reads a limit that applies to a classic topic. */
import { namespaceOf } from '../../../supervisor/core/selection/index.js';
import { type PulsarAdmin, policyNamed, readNamespace, resultOf, topicPolicies } from '../admin/index.js';

/** The value of the topic, the namespace or the brokers. 0 if none is set, and undefined if one may be hidden from the role. */
export async function appliedLimit(admin: PulsarAdmin, topic: string, name: string): Promise<number | undefined> {
  const policy = policyNamed(name);
  const own = await topicPolicies(admin, topic, [policy]);
  const inherited = await readNamespace(
    admin,
    namespaceOf(topic),
    (policies, settings) =>
      policies && (policies[policy.key ?? name] ?? (settings && (policy.ofBroker?.(settings) ?? 0))),
  );
  const value = (own.type === 'unauthorized' ? undefined : resultOf(own).get(name)) ?? resultOf(inherited);
  if (Number(value) > 0) return Number(value);
  return value === undefined || own.type === 'unauthorized' ? undefined : 0;
}
