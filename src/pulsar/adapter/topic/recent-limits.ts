import { limitsOf, type NamespaceLimits, type PulsarAdmin, readNamespace, TimedCache } from '../admin/index.js';
import { required } from './requests.js';

const LIMITS = new TimedCache<NamespaceLimits>(60_000);

/** The limits of a namespace, as they were at most `maxAgeMs` ago, and at most a minute. Rejects if the brokers do not answer. */
export function recentLimits(admin: PulsarAdmin, namespace: string, maxAgeMs?: number): Promise<NamespaceLimits> {
  const read = async () => required(await readNamespace(admin, namespace, limitsOf), `the limits of ${namespace}`);
  return LIMITS.get(admin, namespace, read, maxAgeMs);
}
