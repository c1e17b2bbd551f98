/** Lists the subscriptions of applications on a scalable topic. While a follower reads the statistics, that needs no request. */

import { systemClock } from '../../../platform/index.js';
import { isSelectable } from '../../../supervisor/core/selection/index.js';
import { durableOnly, objectOf, type PulsarAdmin, type TopicSubscription } from '../admin/index.js';
import { required } from '../topic/index.js';

type Listed = ReadonlyMap<string, TopicSubscription>;

const CURRENT_MS = 10_000;

/** The latest statistics by topic, the oldest first. */
const RECENT = new WeakMap<PulsarAdmin, Map<string, { readonly listed: Listed; readonly atMs: number }>>();

export function noteStatistics(admin: PulsarAdmin, topic: string, listed: Listed): void {
  const [recent, atMs] = [RECENT.get(admin) ?? new Map(), systemClock.now()];
  RECENT.set(admin, recent);
  recent.delete(topic);
  recent.set(topic, { listed, atMs });
  for (const [name, one] of recent) {
    if (atMs - one.atMs <= CURRENT_MS) break;
    recent.delete(name);
  }
}

/** Leaves out readers, and groups of checkpoint consumers. `known` has the names that were durable before, and saves their test. */
export async function applicationSubscriptions(
  admin: PulsarAdmin,
  topic: string,
  prefix: string,
  listed: Listed,
  known: readonly string[] = [],
): Promise<readonly string[]> {
  const all = [...listed].filter(([name, { type }]) => isSelectable(name, prefix) && type !== 'CHECKPOINT');
  const durable = await durableOnly(new Map(all.filter(([name]) => !known.includes(name))), async (segmentId) =>
    required(await admin.readTopic(topic, `/segments/${segmentId}/stats`, objectOf), topic),
  );
  return all.flatMap(([name]) => (known.includes(name) || durable.has(name) ? name : []));
}

export function subscriptionLister(admin: PulsarAdmin, topic: string, prefix: string) {
  let known: readonly string[] = [];
  const read = async (): Promise<Listed> => {
    const recent = RECENT.get(admin)?.get(topic);
    if (recent !== undefined && systemClock.now() - recent.atMs <= CURRENT_MS) return recent.listed;
    const found = await admin.subscriptions(topic);
    return found.type === 'notFound' ? new Map() : required(found, `the subscriptions of ${topic}`);
  };
  return async () => {
    known = await applicationSubscriptions(admin, topic, prefix, await read(), known);
    return known;
  };
}
