/** The judge of harm: with isthmus, an application gets the messages that it would get without, and can send as it could without. */
import type { Topic } from '../broker/topic.js';
import { partitionsOf } from './disks.js';
import type { SubscriptionRecord } from './record.js';
import type { World } from './world.js';

/** isthmus polls. It looks at a topic with a quota every 15 s, and for a new quota once in a minute. */
const NOTICE_MS = { backlog: 22_000, policy: 60_000 };

export class HarmJudge {
  private readonly blockedSinceMs = new WeakMap<Topic, number>();

  constructor(private readonly world: World) {}

  /** Judges an acknowledgement of isthmus. The application has stayed if it was on its cluster before the message left any backlog. */
  judgeAcknowledgement(record: SubscriptionRecord, payload: string): void {
    const { world } = this;
    const { broker, topic, others } = record;
    const { home, sinceMs, former } = world.application(topic);
    // An application that has just come to a mirror has left its cluster, until it acknowledges on the new one.
    const isAtHome =
      home === broker &&
      (former === undefined || record.licence === undefined || (record.usedAtMs.at(-1) ?? 0) >= sinceMs);
    const hasStayed = isAtHome && others.every(({ dropped }) => (dropped.get(payload) ?? sinceMs) >= sinceMs);
    if (!hasStayed || record.isDeclared) return;
    if (others.some(({ processed }) => processed.has(payload))) return;
    // The application has got the message. A broker that crashes can lose its acknowledgement.
    if (record.processed.has(payload) && !record.rewound.has(payload)) return;
    world.report('harm: message', `isthmus takes ${payload} of ${topic} from the application on ${broker.name}`);
  }

  /** Call this once in a second. */
  observe(): void {
    const { world, blockedSinceMs } = this;
    const { nowMs } = world.loop;
    for (const { broker, topic } of world.records) {
      for (const partition of partitionsOf(broker, topic)) {
        if (!isBlockedByIsthmus(partition)) {
          blockedSinceMs.delete(partition);
          continue;
        }
        const sinceMs = blockedSinceMs.get(partition) ?? nowMs;
        blockedSinceMs.set(partition, sinceMs);
        const knownMs = Math.max(sinceMs, world.reachesAtMs(broker), world.policyAtMs + NOTICE_MS.policy);
        if (nowMs - knownMs > NOTICE_MS.backlog)
          world.report(
            'harm: producers',
            `${partition.quotas.slowest?.name} blocks ${partition.name} on ${broker.name}`,
          );
      }
    }
  }
}

/** Asks the quota again without the subscriptions of isthmus. */
function isBlockedByIsthmus(partition: Topic): boolean {
  if (!partition.isOverQuota) return false;
  const { subscriptions } = partition;
  const own = [...subscriptions].filter(([name]) => name.startsWith('isthmus.'));
  for (const [name] of own) subscriptions.delete(name);
  const isBlockedAnyway = partition.isOverQuota;
  for (const [name, subscription] of own) subscriptions.set(name, subscription);
  return !isBlockedAnyway;
}
