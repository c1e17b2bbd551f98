/** Reads the backlog quotas that apply to a classic topic, whether the topic, its namespace or the brokers have set them. */
import { z } from 'zod';
import type { BacklogSize } from '../../../core/comparison/index.js';
import { namespaceOf } from '../../../core/selection/index.js';
import type { PulsarAdmin } from './admin.js';
import { byName, reader, resultOf } from './answers.js';
import { readNamespace, valuesOf } from './limits.js';
import { persistentPath, plainName } from './paths.js';
import { POLICIES } from './policy-table.js';
import { lacksTopicPolicies } from './topic-policies.js';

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

const quotasIn = reader(byName(z.object({ limitSize: NUMBER, limitTime: NUMBER })));

/** `statistics` are those of any partition. Unlike the policies, a role that only consumes may read them. */
export async function quotaOf(admin: PulsarAdmin, topic: string, statistics: unknown): Promise<BacklogSize> {
  const sizeOf = (bytes = 0, seconds = 0) => ({ bytes: Math.max(0, bytes), ageMs: Math.max(0, seconds) * 1_000 });
  const { backlogQuotaLimitSize, backlogQuotaLimitTime } = backlogsIn(statistics);
  if (backlogQuotaLimitSize !== undefined) return sizeOf(backlogQuotaLimitSize, backlogQuotaLimitTime);
  // The statistics of older brokers lack the quotas.
  const path = `${persistentPath(topic)}/backlogQuotaMap?applied=true`;
  const ofTopic = await admin.read(path, quotasIn, undefined, 'layout');
  const quotas = lacksTopicPolicies(ofTopic) ? [] : resultOf(ofTopic);
  // That answer has one level only, but a topic inherits each kind of quota by itself.
  const inherited = await readNamespace(admin, namespaceOf(plainName(topic)), (own, settings = {}) => {
    const ofBrokers = POLICIES.filter(({ key }) => key === 'backlog_quota_map').map(({ part, ofBroker }) => [
      part,
      ofBroker?.(settings) ?? {},
    ]);
    return quotasIn({ ...Object.fromEntries(ofBrokers), ...valuesOf(own?.backlog_quota_map) });
  });
  const applied = new Map([...resultOf(inherited), ...quotas]);
  return sizeOf(applied.get('destination_storage')?.limitSize, applied.get('message_age')?.limitTime);
}
