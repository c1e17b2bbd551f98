/**
 * Repairs active segments that are unusable because their underlying Pulsar topic is missing. On Pulsar 5.0.1, two concurrent
 * layout changes can cause this. The repair repeats the create request for an existing subscription, which makes the broker
 * create the missing Pulsar topics.
 */
import { isLegacy } from '../../../core/layout/index.js';
import type { AdminReply, PulsarAdmin } from './admin.js';
import { durableOnly } from './durable.js';

/**
 * Makes the broker create the missing Pulsar topics of active segments, by repeating the create request for existing
 * subscriptions. Returns the names of those subscriptions. `topic` is `tenant/namespace/name`, with or without `topic://`.
 */
export async function restoreSegments(admin: PulsarAdmin, topic: string): AdminReply<readonly string[]> {
  const [layout, subscriptions] = await Promise.all([admin.scalableLayout(topic), admin.subscriptions(topic)]);
  if (layout.type !== 'ok') return layout;
  if (subscriptions.type !== 'ok') return subscriptions;
  const active = layout.value.active.filter((segment) => !isLegacy(segment));
  const lacking = [...subscriptions.value].filter(
    ([, { backlogs, uncovered }]) => uncovered.length === 0 && active.some(({ segmentId }) => !backlogs.has(segmentId)),
  );
  // A subscription whose segment does not answer is left out, because it may be that of a reader.
  const durable = await durableOnly(new Map(lacking), async (segmentId) => {
    const stats = await admin.readTopic(topic, `/segments/${segmentId}/stats`, (value) => value);
    return stats.type === 'ok' ? stats.value : {};
  });
  const restored: string[] = [];
  for (const [name, { type }] of durable) {
    const put = await admin.putSubscription(topic, name, type);
    if (put.type === 'ok') restored.push(name);
  }
  return { type: 'ok', value: restored };
}
