/** Finds out whether the brokers deduplicate the scalable topics of a namespace. The statistics of a segment do not show that. */
import { type AdminResult, type Known, type PulsarAdmin, readNamespace, TimedCache } from '../admin/index.js';

const RECENT = new TimedCache<AdminResult<Known<boolean>>>(30_000);

/** The answer can be 30 s old. It is `unknown` if the role may not read the policy, or the default of the brokers that applies. */
export function deduplicationOf(admin: PulsarAdmin, namespace: string): Promise<AdminResult<Known<boolean>>> {
  const read = () =>
    readNamespace<Known<boolean>>(admin, namespace, (own, defaults) => {
      const value = own && (own.deduplicationEnabled ?? defaults?.brokerDeduplicationEnabled);
      return value === undefined ? 'unknown' : String(value) === 'true';
    });
  return RECENT.get(admin, namespace, read);
}
