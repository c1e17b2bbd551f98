/**
 * The roles of a scalable topic's subscriptions. The statistics of a segment have no counters of deliveries or expiries. They show
 * only when each connected consumer last acknowledged, and the type of the last consumer since the segment was loaded.
 */

import { allEnded, orUndefined } from '../../../platform/index.js';
import { GIVE_WAY_AT } from '../../../supervisor/core/comparison/index.js';
import { namespaceOf } from '../../../supervisor/core/selection/index.js';
import type { SubscriptionRoles } from '../../../supervisor/ports/private/index.js';
import { plainName } from '../admin/index.js';
import { CLIENT_VERSION, isTaken, reasonOf } from '../protocol/index.js';
import { askConsumer } from '../reading/index.js';
import type { StateTopic } from '../state/index.js';
import { recentLimits, required } from '../topic/index.js';
import { coverSealed, createSubscription } from './creation.js';
import { type PulsarSubscriptionOptions, segmentStatistics, statisticsOf } from './observe.js';
import { mayBlock, onlyEvicts, type SegmentBacklog, shareOf } from './quota-share.js';
import { segmentTopicsOf } from './segments.js';

/** The types with which stream and queue consumers connect to a segment. `touch` has the remaining one. */
const CONSUMER_TYPES: readonly unknown[] = ['Exclusive', 'Shared', 'Key_Shared'];
const POLICIES_MS = 20_000;

export function scalableRoles(
  options: Omit<PulsarSubscriptionOptions, 'subscription'>,
  state: StateTopic,
): SubscriptionRoles {
  const topic = plainName(options.topic);
  const segments = (subscription: string, ids: Iterable<number>) =>
    Promise.all(Array.from(ids, (segmentId) => segmentStatistics({ ...options, subscription }, segmentId)));
  const limits = () => recentLimits(options.admin, namespaceOf(topic), POLICIES_MS);
  return {
    load: async (subscription) => (await state.loadRoles(topic)).get(subscription),
    write: (subscription, roles) => state.writeRoles(topic, subscription, roles),
    typeOf: async (subscription) => (await statisticsOf({ ...options, subscription })).type,
    async create(subscription, type) {
      return createSubscription({ ...options, subscription }, type, (await limits()).backlogQuota);
    },
    coverSealed(subscription) {
      const created = { ...options, subscription };
      return coverSealed(created).finally(() => touch(created));
    },
    async rewind(subscription) {
      const answer = await options.admin.rewindSubscription(topic, subscription);
      if (answer.type !== 'ok') throw new Error(`${options.cluster} has not rewound ${subscription}: ${answer.reason}`);
    },
    provenance: async () => ({ isProcessed: false, isRewound: false }),
    async lastAcknowledgement(subscription) {
      const { consumers, backlogs } = await statisticsOf({ ...options, subscription });
      const found = consumers === 0 ? [] : await segments(subscription, backlogs.keys());
      const times = found
        .flatMap((one) => one?.consumers ?? [])
        // biome-ignore lint/style/noRestrictedGlobals: parsing a text reads no clock.
        .map((one) => (one.clientVersion !== CLIENT_VERSION && Date.parse(String(one.lastAckedTime))) || 0);
      return times.reduce((last, atMs) => Math.max(last, atMs), 0);
    },
    remembersConsumers: false,
    async hadConsumers(subscription) {
      const { backlogs } = await statisticsOf({ ...options, subscription });
      return (await segments(subscription, backlogs.keys())).some((one) => CONSUMER_TYPES.includes(one?.type));
    },
    async use(subscription) {
      const { consumers } = await statisticsOf({ ...options, subscription });
      // Only an active segment has producers to block, and an old topic has many sealed ones.
      const { active } = required(await options.admin.layout(topic), options.cluster);
      const found = await segments(
        subscription,
        active.map(({ segmentId }) => segmentId),
      );
      const isLocked = (one: SegmentStatistics) =>
        one?.consumers.some(({ clientVersion }) => clientVersion === CLIENT_VERSION);
      const hasTrace = found.some((one) => CONSUMER_TYPES.includes(one?.type) && !isLocked(one));
      const quota = (await orUndefined(limits))?.backlogQuota;
      const quotaShare = mayBlock(quota) ? shareOf(backlogsIn(found), quota) : undefined;
      return { isConnected: consumers > 0, hasConsumers: consumers > 0 || hasTrace, quotaShare };
    },
    async nearQuota(subscription) {
      const { backlogQuota: quota } = await limits();
      if (quota === undefined || quota === 'unknown') return undefined;
      const { backlogs, unavailable } = await statisticsOf({ ...options, subscription });
      const withBacklog = [...backlogs].flatMap(([segmentId, entries]) => (entries > 0 ? segmentId : []));
      const found = await segments(subscription, withBacklog);
      if (shareOf(backlogsIn(found), quota) < GIVE_WAY_AT) {
        if (unavailable.length > 0) throw new Error(`${options.cluster} does not report segment ${unavailable[0]}`);
        return undefined;
      }
      return onlyEvicts(quota) ? 'evicts' : 'blocks';
    },
    touch: async (subscription) => void (await touch({ ...options, subscription })),
    async keep(subscription) {
      const minutes = (await orUndefined(limits))?.subscriptionExpirationMinutes ?? 'unknown';
      if (minutes === 0) return;
      const [lacking] = (await touch({ ...options, subscription })).uncovered;
      if (lacking === undefined || minutes === 'unknown') return;
      const what = `segment ${lacking} on ${options.cluster} lacks the subscription, which may have expired`;
      throw new Error(`${what}. Create it again. A failover misses the messages that were deleted meanwhile`);
    },
  };
}

type SegmentStatistics = Awaited<ReturnType<typeof segmentStatistics>>;

function backlogsIn(segments: readonly SegmentStatistics[]): SegmentBacklog[] {
  return segments.flatMap((one) => (one !== undefined && one.backlog > 0 ? one : []));
}

async function touch(options: PulsarSubscriptionOptions) {
  const { client, cluster, subscription } = options;
  const statistics = await statisticsOf(options);
  if (statistics.consumers > 0) return statistics;
  const touches = Array.from(await segmentTopicsOf(options), async ([segmentId, topic]) => {
    if (!statistics.backlogs.has(segmentId)) return;
    const answer = await askConsumer(client, { topic, subscription, durable: true, isFailover: true });
    if (answer.type !== 'answered' && !isTaken(answer))
      throw new Error(`${subscription} on ${cluster}, segment ${segmentId}, may expire: ${reasonOf(answer)}`);
  });
  await allEnded(touches);
  return statistics;
}
