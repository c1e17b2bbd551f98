/** Creates the subscription of a standby on a scalable topic. Pulsar starts it at the first message that the topic has retained. */
import { IsthmusError } from '../../../modules/errors.js';
import { systemClock, timeOfDay } from '../../../platform/index.js';
import { GIVE_WAY_AT } from '../../../supervisor/core/comparison/index.js';
import { type NamespaceLimits, partitionIn } from '../admin/index.js';
import { required } from '../topic/index.js';
import { lockSubscription } from './locked.js';
import { type PulsarSubscriptionOptions, statisticsOf } from './observe.js';
import { mayBlock, shareOf } from './quota-share.js';
import { segmentTopicsOf } from './segments.js';

type Quota = NamespaceLimits['backlogQuota'];

/** Returns false if the topic has a subscription of that name already. */
export async function createSubscription(
  options: PulsarSubscriptionOptions,
  type: string | undefined,
  quota: Quota,
): Promise<boolean> {
  const { admin, cluster, topic, subscription } = options;
  const exists = async () => required(await admin.subscriptions(topic), cluster).has(subscription);
  const refusal = (why: string) =>
    new IsthmusError('invalidOperation', `${cluster} has no subscription ${subscription}, and isthmus ${why}`);
  if (await mayFillQuota(options, quota)) {
    const remedy = 'Raise the quota, or create the subscription there and run resync';
    throw refusal(
      `does not create it, because the retained messages could fill a backlog quota that blocks producers. ${remedy}`,
    );
  }
  if (await exists()) return false;
  const answer = await admin.putSubscription(topic, subscription, type);
  // A request can take effect although its response is lost, or although one segment has failed.
  if (answer.type === 'ok' || (answer.type === 'unavailable' && (await exists()))) return true;
  throw refusal(`cannot create it: ${answer.reason}`);
}

/** A new subscription has a cursor only on the active segments. Without one, a sealed segment does not count in its backlog. */
export async function coverSealed(options: PulsarSubscriptionOptions): Promise<void> {
  const { backlogs } = await statisticsOf(options);
  if ((await segmentTopicsOf(options)).size <= backlogs.size) return;
  const locked = await lockSubscription(options);
  await locked.cover?.().finally(() => locked.close());
}

/** Only active segments have producers. No message of a segment is older than the segment. */
async function mayFillQuota({ admin, cluster, topic }: PulsarSubscriptionOptions, quota: Quota): Promise<boolean> {
  if (!mayBlock(quota)) return false;
  for (const { segmentId, createdAtMs } of required(await admin.layout(topic), cluster).active) {
    const read = await admin.readTopic(topic, `/segments/${segmentId}/stats`, partitionIn);
    const storageSize = required(read, `${cluster}, segment ${segmentId}`).storageSize ?? 0;
    const ageSeconds = storageSize > 0 ? (timeOfDay(systemClock) - createdAtMs) / 1_000 : 0;
    if (shareOf([{ bytes: storageSize, ageSeconds }], quota) >= GIVE_WAY_AT) return true;
  }
  return false;
}
