/**
 * Repairs active segments that are unusable because their underlying Pulsar topic is missing. On Pulsar 5.0.1, two concurrent
 * layout changes can cause this. The repair repeats the create request for an existing subscription, which makes the broker
 * create the missing Pulsar topics.
 */
import { isLegacy } from '../../../modules/layout/index.js';
import type { AdminReply, PulsarAdmin } from './admin.js';
import { durableOnly } from './durable.js';
import { layoutIn, subscriptionsOf } from './statistics.js';
import type { TopicSubscription } from './types.js';

/**
 * Makes the broker create the missing Pulsar topics of active segments, by repeating the create request for existing
 * subscriptions. Returns the names of those subscriptions. `topic` is `tenant/namespace/name`, with or without `topic://`.
 */
export async function restoreSegments(admin: PulsarAdmin, topic: string): AdminReply<readonly string[]> {
  const result = await restore(admin, topic);
  return result.type === 'ok' ? { type: 'ok', value: result.value.restored } : result;
}

/** Repairs the segments, and then creates a subscription. Both steps share one read of the statistics. */
export async function restoreAndSubscribe(admin: PulsarAdmin, topic: string, subscription: string): AdminReply<void> {
  const result = await restore(admin, topic);
  return result.type === 'ok' ? admin.subscribeAfter(result.value.stats, topic, subscription) : result;
}

/** True if the statistics of a topic show nothing to repair, and no obstacle to creating the subscription `name`. */
export function isSound(stats: unknown, name: string): boolean {
  const active = activeIn(stats);
  const others = [...subscriptionsOf(stats)].filter(([other]) => other !== name);
  return active.every(({ terminated }) => terminated === false) && !others.some(([, one]) => lacksAny(one, active));
}

function activeIn(stats: unknown) {
  return [...(layoutIn(stats).layout?.segments ?? [])].flatMap(([id, { state, terminated }]) =>
    state === 'ACTIVE' ? { segmentId: Number(id), terminated } : [],
  );
}

function lacksAny({ backlogs, uncovered }: TopicSubscription, segments: readonly { segmentId: number }[]): boolean {
  return uncovered.length === 0 && segments.some(({ segmentId }) => !backlogs.has(segmentId));
}

async function restore(
  admin: PulsarAdmin,
  topic: string,
): AdminReply<{ readonly restored: readonly string[]; readonly stats: unknown }> {
  const read = await admin.readTopic(topic, '/stats', (stats) => ({
    stats,
    subscriptions: subscriptionsOf(stats),
    listed: activeIn(stats),
  }));
  if (read.type !== 'ok') return read;
  const { stats, subscriptions, listed } = read.value;
  const suspects = [...subscriptions].filter(([, one]) => lacksAny(one, listed));
  if (suspects.length === 0) return { type: 'ok', value: { restored: [], stats } };
  const layout = await admin.scalableLayout(topic);
  if (layout.type !== 'ok') return layout;
  const active = layout.value.active.filter((segment) => !isLegacy(segment));
  const lacking = suspects.filter(([, one]) => lacksAny(one, active));
  // A subscription whose segment does not answer is left out, because it may be that of a reader.
  const durable = await durableOnly(new Map(lacking), async (segmentId) => {
    const own = await admin.readTopic(topic, `/segments/${segmentId}/stats`, (value) => value);
    return own.type === 'ok' ? own.value : {};
  });
  const restored: string[] = [];
  for (const [name, { type }] of durable) {
    const put = await admin.subscribeAfter(stats, topic, name, type);
    if (put.type === 'ok') restored.push(name);
  }
  return { type: 'ok', value: { restored, stats } };
}
