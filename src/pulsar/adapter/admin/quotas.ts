/** Reads the backlog quotas that apply to a topic, whether the topic, its namespace or the brokers have set them. */
import { z } from 'zod';
import type { BacklogSize } from '../../../supervisor/core/comparison/index.js';
import { namespaceOf } from '../../../supervisor/core/selection/index.js';
import type { PulsarAdmin } from './admin.js';
import { byName, reader, resultOf } from './answers.js';
import { isClassic } from './classic.js';
import { type BacklogQuota, backlogQuotasOf, limitsOf, readNamespace } from './limits.js';
import { plainName } from './paths.js';
import { policyNamed } from './policy-table.js';
import { TimedCache } from './timed-cache.js';
import { appliedPolicies, topicPolicies } from './topic-policies.js';
import type { AdminResult } from './types.js';

const NUMBER = z.number().default(0);

/** What the statistics of one partition say about its backlogs. Brokers report -1 for what is not set or was not asked for. */
export const backlogsIn = reader(
  z.object({
    backlogQuotaLimitSize: z.number().optional(),
    backlogQuotaLimitTime: NUMBER,
    oldestBacklogMessageAgeSeconds: NUMBER,
    oldestBacklogMessageSubscriptionName: z.string().nullish(),
    subscriptions: byName(
      z.object({ msgBacklog: NUMBER, backlogSize: NUMBER, earliestMsgPublishTimeInBacklog: NUMBER }),
    ),
  }),
);

const KINDS = ['backlogQuota', 'backlogQuota for age'].map(policyNamed);

/**
 * `statistics` are those of any partition or segment. Unlike the policies, a role that only consumes may read them. Those of segments
 * and of older brokers lack the quotas.
 */
export async function readQuota(
  admin: PulsarAdmin,
  topic: string,
  statistics: unknown,
): Promise<AdminResult<BacklogSize>> {
  const sizeOf = (bytes = 0, seconds = 0) => ({ bytes: Math.max(0, bytes), ageMs: Math.max(0, seconds) * 1_000 });
  const { backlogQuotaLimitSize: size, backlogQuotaLimitTime: time } = backlogsIn(statistics);
  if (size !== undefined) return { type: 'ok', value: sizeOf(size, time) };
  // The broker's answer about the applied quotas has one level only, but a topic inherits each kind by itself.
  const own = await topicPolicies(admin, plainName(topic), isClassic(topic) ? KINDS : []);
  if (own.type !== 'ok') return own;
  return readNamespace(admin, namespaceOf(plainName(topic)), (namespace = {}, settings) => {
    const { backlogQuota: quota } = limitsOf(appliedPolicies(namespace, own.value), settings);
    return typeof quota === 'object' ? sizeOf(quota.bytes, quota.seconds) : sizeOf();
  });
}

/** Like `readQuota`, but rejects after a failure. */
export async function quotaOf(admin: PulsarAdmin, topic: string, statistics: unknown): Promise<BacklogSize> {
  return resultOf(await readQuota(admin, topic, statistics));
}

const READABLE = new TimedCache<readonly BacklogQuota[]>(15_000);

/** The quotas of a classic topic whose policies the role may read. The statistics show only the limits. Rejects after a failure. */
export function readableQuotas(admin: PulsarAdmin, topic: string): Promise<readonly BacklogQuota[]> {
  return READABLE.get(admin, topic, async () => {
    const read = await topicPolicies(admin, topic, KINDS);
    if (read.type === 'unauthorized') return [];
    const own = resultOf(read);
    const quotas = await readNamespace(admin, namespaceOf(topic), (namespace, settings) =>
      backlogQuotasOf(appliedPolicies(namespace ?? {}, own), namespace && settings),
    );
    return resultOf(quotas).filter((quota) => quota !== 'unknown');
  });
}
