/** Takes the right to produce from the roles that have it on a source itself. Unlike a producer, that fence outlasts an unload. */
import { namespaceOf } from '../../../supervisor/core/selection/index.js';
import type { PulsarAdmin } from '../admin/index.js';
import { plainName, valuesOf } from '../admin/index.js';
import { required } from '../topic/index.js';
import type { TakenRight } from './record.js';

/** Returns undefined if the credentials may not read the policies. */
export async function producerRights(admin: PulsarAdmin, source: string): Promise<readonly TakenRight[] | undefined> {
  const policies = await admin.namespacePolicies(namespaceOf(plainName(source)));
  if (policies.type === 'unauthorized') return undefined;
  const byTopic = valuesOf(valuesOf(required(policies, `the permissions on ${source}`).auth_policies).destination_auth);
  return Object.entries(byTopic).flatMap(([topic, roles]) => {
    if (topic.replace(/-partition-\d+$/, '') !== source) return [];
    return Object.entries(valuesOf(roles)).flatMap(([role, actions]) =>
      Array.isArray(actions) && actions.includes('produce') ? { topic, role, actions: actions.map(String) } : [],
    );
  });
}

export async function setProducing(
  admin: PulsarAdmin,
  rights: readonly TakenRight[],
  isAllowed: boolean,
): Promise<void> {
  for (const { topic, role, actions } of rights) {
    const kept = actions.filter((action) => isAllowed || action !== 'produce');
    required(await admin.classic.setRights(topic, role, kept), `the permissions of ${role} on ${topic}`);
  }
}
