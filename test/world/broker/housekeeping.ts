/** The periodic checks of a broker. They reach only the topics that it has loaded. */
import type { Broker } from './broker.js';
import { retentionMs, type Topic } from './topic.js';

const IDLE_MS = 60_000;

export function keepHouse(broker: Broker): void {
  for (const topic of broker.loaded.values()) {
    const { messageTTL = 0, compactionThreshold = 0 } = topic.policies;
    if (messageTTL > 0) topic.expire(broker.loop.nowMs - messageTTL * 1_000);
    // The state topic of a world stays below the threshold, so it is compacted by chance.
    if (compactionThreshold > 0 && broker.dice.chance(0.3)) topic.compact();
    topic.quotas.apply();
    expireSubscriptions(topic);
    topic.storeCursors();
    topic.trim();
    if (broker.settings.deletesIdleTopics && topic.name.startsWith('persistent:')) deleteIfIdle(topic);
  }
  for (const connection of [...broker.connections]) connection.checkToken();
  for (const [name, layout] of broker.disk.scalables) broker.controller.prune(name, layout);
}

function deleteIfIdle(topic: Topic): void {
  const { broker, subscriptions, producers, policies } = topic;
  if (subscriptions.size + producers.size > 0) topic.usedAtMs = broker.loop.nowMs;
  else if (broker.loop.nowMs - topic.usedAtMs > Math.max(IDLE_MS, retentionMs(policies)))
    broker.deleteTopic(topic.name);
}

function expireSubscriptions(topic: Topic): void {
  const { broker, policies, stored } = topic;
  const minutes = policies.subscriptionExpirationTime ?? 0;
  if (minutes === 0) return;
  for (const [name, atMs] of stored.activeAtMs) {
    if (stored.replicated?.has(name)) continue;
    if (broker.loop.nowMs - atMs <= minutes * 60_000 || !topic.unsubscribe(name)) continue;
    broker.observer.onExpired?.(topic.name, name);
    broker.note('subscriptionExpired', () => `deletes the idle subscription ${name} of ${topic.name}`);
  }
}
